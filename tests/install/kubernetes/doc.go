// Package kubernetes tests the folder kubernetes/. Kubernetes' types take long to
// compile, so its files have a build tag; scripts/kubernetes-check vets and runs them.
package kubernetes
