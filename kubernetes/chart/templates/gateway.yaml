{{- $gateway := list . "gateway" }}
{{- $hasDistribution := semverCompare ">=1.31-0" .Capabilities.KubeVersion.Version }}
{{- $hints := $hasDistribution | ternary dict (dict "service.kubernetes.io/topology-aware-hints" "auto") -}}
apiVersion: v1
kind: Service
metadata: {{- include "concordkv.metadata" (list . "") | nindent 2 }}
  annotations: {{ mergeOverwrite $hints (.Values.service.annotations | default dict) | toJson }}
spec:
  type: {{ .Values.service.type }}
  {{- if $hasDistribution }}
  trafficDistribution: PreferClose
  {{- end }}
  selector: {{ include "concordkv.labels" $gateway }}
  ports: [{name: tcp-redis, port: {{ .Values.service.port }}, targetPort: 6379}]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "concordkv.metadata" $gateway | nindent 2 }}
spec:
  maxUnavailable: 1
  selector: {matchLabels: {{ include "concordkv.labels" $gateway }}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "concordkv.metadata" $gateway | nindent 2 }}
spec:
  replicas: {{ .Values.gateway.replicaCount }}
  {{- include "concordkv.workload" $gateway | nindent 2 }}
      {{- include "concordkv.spread" $gateway | nindent 6 }}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector: {matchLabels: {{ include "concordkv.labels" $gateway }}}
      containers:
        - name: gateway
          {{- include "concordkv.gateway" . | nindent 10 }}
            # The Service may send new clients for a moment after SIGTERM.
            - {name: CONCORDKV_GATEWAY_STOP_DELAY_MS, value: "5000"}
            {{- if .Values.tls.enabled }}
            - {name: CONCORDKV_GATEWAY_TLS_CERT_FILE, value: /etc/concordkv/tls.crt}
            - {name: CONCORDKV_GATEWAY_TLS_KEY_FILE, value: /etc/concordkv/tls.key}
            {{- end }}
          readinessProbe: {httpGet: {path: /readyz, port: 8380}, periodSeconds: 2, failureThreshold: 5}
      volumes: {{- include "concordkv.secrets" $gateway | nindent 8 }}
