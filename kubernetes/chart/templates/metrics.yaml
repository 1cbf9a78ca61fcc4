{{- if .Values.metrics.podMonitor.enabled }}
{{- /* The alerts depend on these names of jobs. */}}
{{- range $component, $job := dict "nodes" (print "concordkv/" (include "concordkv.host" .)) "gateway" "concordkv-gateway" }}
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
spec: {{- .Files.Get "files/alerts.yml" | nindent 2 }}
{{- end }}
