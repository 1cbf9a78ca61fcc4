// Package kubernetes tests kubernetes/concordkv.yml. Kubernetes' types take long to
// compile, so its files have a build tag; scripts/kubernetes-check vets and runs them.
package kubernetes
