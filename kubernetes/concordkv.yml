# Three nodes for Kubernetes 1.26 or later. The chart (docs/KUBERNETES.md) does these
# steps automatically. Without it, set `image`, and create the secret:
#
#   kubectl create secret generic concordkv --from-literal=password=$(openssl rand -hex 32) \
#       --from-literal=cluster-secret=$(openssl rand -hex 32)
#
# Once the cluster exists, set CONCORDKV_JOIN (docs/RECOVERY.md). After each change,
# replace the pods with this script, which stops if the cluster is not healthy:
#
#   set -e
#   for pod in concordkv-2 concordkv-1 concordkv-0; do
#       kubectl exec $pod -- concordctl wait-healthy --nodes 3 --timeout 30m
#       kubectl delete pod $pod
#       until kubectl wait --for condition=Ready pod/$pod --timeout 1m; do sleep 1; done
#   done
#
# On OpenShift, delete runAsUser, runAsGroup and fsGroup.

# Gives each pod a name, such as concordkv-0.concordkv-nodes.
apiVersion: v1
kind: Service
metadata:
  name: concordkv-nodes
  labels: {app.kubernetes.io/name: concordkv}
spec:
  clusterIP: None
  # A node becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: concordkv}
  # With tcp, the proxy of a service mesh passes the bytes unchanged.
  ports:
    - {name: client, port: 6379, targetPort: client, appProtocol: tcp}
    - {name: sentinel, port: 26379, targetPort: sentinel, appProtocol: tcp}
    - {name: peer, port: 7379, targetPort: peer, appProtocol: tcp}
    - {name: http, port: 8379, targetPort: http, appProtocol: tcp}
---
# One address for plain clients, and one for Sentinel clients. They lead to any
# node that is ready.
apiVersion: v1
kind: Service
metadata:
  name: concordkv
  labels: {app.kubernetes.io/name: concordkv}
spec:
  selector: {app.kubernetes.io/name: concordkv}
  ports:
    - {name: client, port: 6379, targetPort: client, appProtocol: tcp}
    - {name: sentinel, port: 26379, targetPort: sentinel, appProtocol: tcp}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: concordkv
  labels: {app.kubernetes.io/name: concordkv}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: concordkv}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: concordkv
  labels: {app.kubernetes.io/name: concordkv}
spec:
  serviceName: concordkv-nodes
  replicas: 3
  # One node alone is never ready, so OrderedReady would not start the second.
  podManagementPolicy: Parallel
  # With Parallel, a rolling update stops a pod even while another one is down.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {app.kubernetes.io/name: concordkv}
  template:
    metadata:
      labels: {app.kubernetes.io/name: concordkv}
    spec:
      # A node that heals damaged files may have the last copy, and takes up to 10 minutes to stop.
      terminationGracePeriodSeconds: 630
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      # One pod on each machine. Two on one would lose the majority with it.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: concordkv}
      containers:
        - name: concordkv
          image: concordkv:1.4.0-dev
          # Only a pod with IPv6 listens on [::], because some kernels lack IPv6.
          command:
            - sh
            - -c
            - |
              case $POD_IP in *:*)
                export CONCORDKV_LISTEN_CLIENT='[::]:6379' CONCORDKV_LISTEN_PEER='[::]:7379' \
                  CONCORDKV_LISTEN_SENTINEL='[::]:26379' CONCORDKV_LISTEN_HTTP='[::]:8379'
              esac
              exec concordkv "$@"
            - concordkv
          env:
            - name: POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: concordkv-nodes.$(NAMESPACE).svc}
            # A new node takes the number of the item with its host name.
            - name: CONCORDKV_INITIAL_CLUSTER
              value: >-
                1=concordkv-0.$(DOMAIN):7379,
                2=concordkv-1.$(DOMAIN):7379,
                3=concordkv-2.$(DOMAIN):7379
            - {name: CONCORDKV_ADVERTISE_CLIENT, value: "$(POD).$(DOMAIN):6379"}
            # Set standalone unless you have clients of Redis Cluster.
            - {name: CONCORDKV_PRESENT_AS, value: default}
            - {name: CONCORDKV_LISTEN_SENTINEL, value: "0.0.0.0:26379"}
            - {name: CONCORDKV_LISTEN_HTTP, value: "0.0.0.0:8379"}
            - {name: CONCORDKV_DATA_DIR, value: /var/lib/concordkv/data}
            - {name: CONCORDKV_PASSWORD_FILE, value: /etc/concordkv/password}
            - {name: CONCORDKV_CLUSTER_SECRET_FILE, value: /etc/concordkv/cluster-secret}
            # For concordctl in a pod.
            - name: CONCORDKV_ENDPOINTS
              value: >-
                concordkv-0.$(DOMAIN):6379,
                concordkv-1.$(DOMAIN):6379,
                concordkv-2.$(DOMAIN):6379
          ports:
            - {name: client, containerPort: 6379}
            - {name: sentinel, containerPort: 26379}
            - {name: peer, containerPort: 7379}
            - {name: http, containerPort: 8379}
          # A node answers nothing while it loads its data: allow 30 minutes.
          startupProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 2
            failureThreshold: 900
          # Not /readyz: a restart does not help a node that lacks a leader.
          livenessProbe:
            httpGet: {path: /livez, port: http}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
            terminationGracePeriodSeconds: 20  # a node that hangs does not heal
          # An election is shorter than the time to two failures.
          readinessProbe:
            httpGet: {path: /readyz, port: http}
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 2
          # The node derives --memory-max from the limit. A limit of the processor
          # would pause it, and cause elections.
          resources:
            requests: {cpu: 500m, memory: 2Gi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concordkv}
            - {name: secrets, mountPath: /etc/concordkv, readOnly: true}
      volumes:
        - name: secrets
          secret: {secretName: concordkv, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
