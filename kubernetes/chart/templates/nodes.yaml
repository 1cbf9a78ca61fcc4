{{- $name := include "concordkv.fullname" . }}
{{- $nodes := list . "nodes" }}
{{- $members := list }}
{{- range until (int .Values.replicaCount) }}
{{- $members = append $members (printf "%d=%s-%d.%s:7379" (add1 .) $name . (include "concordkv.domain" $)) }}
{{- end -}}
apiVersion: v1
kind: Service
metadata: {{- include "concordkv.metadata" $nodes | nindent 2 }}
spec:
  clusterIP: None
  # A node becomes ready only after it has found the others.
  publishNotReadyAddresses: true
  selector: {{ include "concordkv.labels" $nodes }}
  ports:  # With tcp, the proxy of a service mesh passes the bytes unchanged.
    - {name: client, port: 6379, appProtocol: tcp}
    - {name: peer, port: 7379, appProtocol: tcp}
    - {name: http, port: 8379, appProtocol: tcp}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "concordkv.metadata" $nodes | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "concordkv.labels" $nodes }}}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "concordkv.metadata" (list . "") | nindent 2 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicaCount }}
  # One node alone is never ready, so OrderedReady would not start the second.
  podManagementPolicy: Parallel
  updateStrategy: {type: OnDelete}  # The manager replaces the pods.
  {{- include "concordkv.workload" $nodes | nindent 2 }}
      # A node that heals damaged files may have the last copy, and takes up to 10 minutes to stop.
      terminationGracePeriodSeconds: 630
      {{- if not .Values.singleMachine }}
      {{- include "concordkv.spread" $nodes | nindent 6 }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ include "concordkv.labels" $nodes }}}
      {{- end }}
      containers:
        - name: concordkv
          {{- include "concordkv.container" (list . "") | nindent 10 }}
          command:
            - sh
            - -c
            - |
              # Only a pod with IPv6 listens on [::], because some kernels lack IPv6.
              case $POD_IP in *:*)
                export CONCORDKV_LISTEN_CLIENT='[::]:6379' CONCORDKV_LISTEN_PEER='[::]:7379' CONCORDKV_LISTEN_HTTP='[::]:8379'
              esac
              case $PHASE in founding | restoring)
                export CONCORDKV_JOIN= CONCORDKV_PASSWORD_FILE=/etc/concordkv/setup-password
              esac
              # An empty node that has met the old cluster would refuse to begin a new one.
              old=$CONCORDKV_DATA_DIR-before-$ATTEMPT
              if [ "$PHASE" = restoring ] && [ ! -e "$old" ]; then
                mkdir -p "$CONCORDKV_DATA_DIR" && mv "$CONCORDKV_DATA_DIR" "$old" || exit
              fi
              exec concordkv "$@"
            - concordkv
          args: {{ include "concordkv.options" .Values.config }}
          env:
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - name: PHASE  # see files/manager.sh
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: phase, optional: true}}
            - name: ATTEMPT
              valueFrom: {configMapKeyRef: {name: {{ $name }}-state, key: attempt, optional: true}}
            - {name: CONCORDKV_INITIAL_CLUSTER, value: {{ join "," $members | quote }}}
            - {name: CONCORDKV_JOIN, value: $(CONCORDKV_INITIAL_CLUSTER)}
            - {name: CONCORDKV_CLUSTER_NAME, value: {{ $name }}}
            - {name: CONCORDKV_LISTEN_HTTP, value: "0.0.0.0:8379"}
            - {name: CONCORDKV_DATA_DIR, value: /var/lib/concordkv/data}
            - {name: CONCORDKV_PASSWORD_FILE, value: /etc/concordkv/password}
            - {name: CONCORDKV_CLUSTER_SECRET_FILE, value: /etc/concordkv/cluster-secret}
            {{- if .Values.tls.enabled }}
            - {name: CONCORDKV_TLS_CERT_FILE, value: /etc/concordkv/tls.crt}
            - {name: CONCORDKV_TLS_KEY_FILE, value: /etc/concordkv/tls.key}
            {{- end }}
            {{- include "concordkv.client" (list . "CONCORDKV") | nindent 12 }}
          ports: [{name: http, containerPort: 8379}]
          # A node answers nothing while it loads its data: allow 30 minutes.
          startupProbe: {httpGet: {path: /livez, port: 8379}, periodSeconds: 2, failureThreshold: 900}
          # A node that hangs does not heal.
          livenessProbe: {httpGet: {path: /livez, port: 8379}, timeoutSeconds: 5, terminationGracePeriodSeconds: 20}
          readinessProbe: {httpGet: {path: /readyz, port: 8379}, periodSeconds: 2, timeoutSeconds: 2, failureThreshold: 2}
          resources: {{ .Values.singleMachine | ternary (include "concordkv.toolResources" .) (toJson .Values.resources) }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/concordkv}
            - {name: concordkv, mountPath: /etc/concordkv, readOnly: true}
      volumes: {{- include "concordkv.secrets" $nodes | nindent 8 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: {name: data}
      spec: {{- include "concordkv.claim" .Values.persistence | nindent 8 }}
