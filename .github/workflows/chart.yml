name: Chart

on:
  push:
    branches: [main]
  pull_request:
    paths: ['kubernetes/**', Dockerfile, .github/workflows/chart.yml]
  workflow_dispatch:

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  kind:
    runs-on: ubuntu-latest
    timeout-minutes: 60
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - name: Start three machines
        run: |
          go install "helm.sh/helm/v4/cmd/helm@$(sed -n 's/^HELM_VERSION=//p' scripts/kubernetes-check)"
          go install sigs.k8s.io/kind@v0.30.0
          kind create cluster --wait 5m --config - <<END
          kind: Cluster
          apiVersion: kind.x-k8s.io/v1alpha4
          nodes: [{role: control-plane}, {role: worker}, {role: worker}, {role: worker}]
          END
          kubectl label namespace default pod-security.kubernetes.io/enforce=restricted
          docker build -t concordkv:kind .
          kind load docker-image concordkv:kind
      - name: Install
        run: |
          helm install concordkv kubernetes/chart --set image.tag=kind --wait --timeout 10m
          helm test concordkv --logs
          kubectl exec concordkv-0 -- concordctl put key kept --direct --endpoints concordkv:6379
      - name: Upgrade
        run: |
          password() { kubectl get secret concordkv -o 'jsonpath={.data.password}'; }
          before=$(password)
          helm upgrade concordkv kubernetes/chart --reset-then-reuse-values --wait --timeout 10m \
            --set config.max-clients=777,backup.enabled=true
          test "$(password)" = "${before:?}"
          kubectl exec concordkv-0 -- concordctl config get max-clients | grep -E 'all +max-clients +777'
      - name: Lose a volume
        run: |
          kubectl delete pvc/data-concordkv-1 pod/concordkv-1
          timeout 300 sh -c 'until kubectl exec concordkv-1 -- true; do sleep 2; done'
          kubectl exec concordkv-0 -- concordctl member replace 2 --timeout 5m
          helm test concordkv --logs
      - name: Lose all volumes, and restore
        run: |
          folder=$(kubectl exec deployment/concordkv-backup -- ls /backups)
          kubectl delete pvc,pod -l app.kubernetes.io/name=concordkv-nodes
          timeout 300 sh -c 'until kubectl logs deployment/concordkv-manager | grep "all volumes are empty"; do sleep 2; done'
          helm upgrade concordkv kubernetes/chart --reuse-values --wait --timeout 15m --set "restore.from=/backups/$folder"
          test "$(kubectl exec concordkv-0 -- concordctl get key --timeout 60 --direct --endpoints concordkv:6379)" = kept
      - if: failure()
        run: |
          kubectl describe pods
          kubectl logs -l app.kubernetes.io/instance=concordkv --prefix --tail 100
