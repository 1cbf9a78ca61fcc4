# An application with the gateway as its sidecar, for Kubernetes 1.29 or later and the
# cluster of concordkv.yml. Copy the gateway into your own pods; see docs/KUBERNETES.md.
# On OpenShift, delete runAsUser and runAsGroup.

apiVersion: apps/v1
kind: Deployment
metadata:
  name: shop
  labels: {app.kubernetes.io/name: shop}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/name: shop}
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop}
    spec:
      enableServiceLinks: false
      # For both: 30 s for the application, and then 10 s for the gateway.
      terminationGracePeriodSeconds: 45
      initContainers:
        - name: gateway
          # A sidecar: it starts before the application, and stops after it.
          restartPolicy: Always
          image: concordkv:1.4.0-dev
          command:
            - sh
            - -c
            - |
              case $POD_IP in *:*) export CONCORDKV_GATEWAY_HTTP_LISTEN='[::]:8380' ;; esac
              exec concordkv-gateway "$@"
            - concordkv-gateway
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: concordkv-nodes.$(NAMESPACE).svc}
            - name: CONCORDKV_GATEWAY_ENDPOINTS
              value: >-
                concordkv-0.$(DOMAIN):6379,
                concordkv-1.$(DOMAIN):6379,
                concordkv-2.$(DOMAIN):6379
            - {name: CONCORDKV_GATEWAY_ROUTE, value: nearest}
            # Only the containers of this pod can connect.
            - {name: CONCORDKV_GATEWAY_LISTEN, value: "127.0.0.1:6379"}
            - {name: CONCORDKV_GATEWAY_HTTP_LISTEN, value: "0.0.0.0:8380"}
          ports:
            - {name: gateway-http, containerPort: 8380}
          # Not /readyz: the application can start while the cluster has no leader.
          startupProbe:
            httpGet: {path: /livez, port: 8380}
            periodSeconds: 1
            failureThreshold: 30
          livenessProbe:
            httpGet: {path: /livez, port: 8380}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          resources:
            requests: {cpu: 100m, memory: 32Mi}
            limits: {memory: 1Gi}
          securityContext:
            runAsNonRoot: true
            runAsUser: 999
            runAsGroup: 999
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
            seccompProfile: {type: RuntimeDefault}
      containers:
        - name: shop
          image: shop # your application
          env:
            # Better: the password of a user with fewer rights (docs/ACCESS.md).
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: concordkv, key: password}}
            - {name: REDIS_URL, value: "redis://:$(PASSWORD)@127.0.0.1:6379"}
