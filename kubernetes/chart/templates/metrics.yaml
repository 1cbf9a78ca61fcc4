{{- /* The alerts depend on these names of jobs. */}}
{{- $jobs := dict "nodes" (print "concordkv/" (include "concordkv.host" .)) "gateway" "concordkv-gateway" }}
{{- if .Values.metrics.podMonitor.enabled }}
{{- range $component, $job := $jobs }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "concordkv.metadata" (list $ $component) | nindent 2 }}
  labels: {{ toJson $.Values.metrics.podMonitor.labels }}
spec:
  selector: {matchLabels: {{ include "concordkv.labels" (list $ $component) }}}
  podMetricsEndpoints:
    - port: {{ eq $component "nodes" | ternary "http" "gateway-http" }}
      interval: {{ $.Values.metrics.podMonitor.interval }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
      {{- if and $.Values.backup.enabled (eq $component "nodes") }}
      metricRelabelings:  # For the alert LogBackupAbsent.
        - {action: replace, sourceLabels: [__name__], regex: concordkv_log_backups, targetLabel: backup, replacement: continuous}
      {{- end }}
{{- end }}
{{- end }}
{{- if .Values.metrics.prometheusRule.enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "concordkv.metadata" (list . "") | nindent 2 }}
  labels: {{ toJson .Values.metrics.prometheusRule.labels }}
spec:
  {{- if not .Values.metrics.prometheusRule.ownOnly }}
  {{- .Files.Get "files/alerts.yml" | nindent 2 }}
  {{- else if .Values.metrics.podMonitor.enabled }}
  groups:
  {{- else }}
  {{- fail "metrics.prometheusRule.ownOnly needs metrics.podMonitor.enabled" }}
  {{- end }}
  {{- if .Values.metrics.podMonitor.enabled }}
    # A pending pod is no target of Prometheus, so `up` is absent instead of 0.
    - name: {{ $jobs.nodes }}
      rules:
        - alert: ConcordKVNodesAbsent
          expr: absent(up{job="{{ $jobs.nodes }}"})
          for: 2m
          labels: {severity: critical, namespace: {{ quote .Release.Namespace }}}
          annotations:
            summary: No node has a running pod. Find the cause with 'kubectl describe pods'.
        {{- if .Values.gateway.replicaCount }}
        {{- /* Kubernetes keeps 58 characters of the prefix of a pod's name. */}}
        {{- $prefix := print (include "concordkv.fullname" .) "-gateway-" | trunc 58 }}
        - alert: ConcordKVGatewaysAbsent
          expr: absent(up{job="{{ $jobs.gateway }}", namespace="{{ .Release.Namespace }}", instance=~"{{ $prefix }}.*"})
          for: 2m
          labels: {severity: critical, service: {{ include "concordkv.fullname" . | quote }}}
          annotations:
            summary: No shared gateway has a running pod. Find the cause with 'kubectl describe pods'.
        {{- end }}
  {{- end }}
{{- end }}
