{{/* A parent chart passes .Subcharts.concordkv to the templates of this section. */}}

{{- define "concordkv.fullname" -}}
{{- $name := .Values.nameOverride | default .Chart.Name | lower }}
{{- $full := contains $name .Release.Name | ternary .Release.Name (print .Release.Name "-" $name) }}
{{- .Values.fullnameOverride | default $full | replace "." "-" | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "concordkv.host" -}}
{{ include "concordkv.fullname" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* The value of a secretKeyRef. */}}
{{- define "concordkv.passwordRef" -}}
{{- with .Values.auth.existingSecret -}}
{name: {{ quote . }}, key: {{ quote $.Values.auth.existingSecretPasswordKey }}}
{{- else -}}
{name: {{ include "concordkv.fullname" . }}, key: password}
{{- end }}
{{- end }}

{{/* An item of initContainers, which serves 127.0.0.1:6379 without TLS. */}}
{{- define "concordkv.sidecar" -}}
- name: concordkv-gateway
  restartPolicy: Always
  {{- include "concordkv.gateway" . | nindent 2 }}
    - {name: CONCORDKV_GATEWAY_LISTEN, value: "127.0.0.1:6379"}
{{- end }}

{{/* The item of volumes that a sidecar needs; it lacks the private key. */}}
{{- define "concordkv.sidecarVolume" -}}
- name: concordkv
  {{- if .Values.tls.enabled }}
  secret: {secretName: {{ quote .Values.tls.existingSecret }}, items: [{key: ca.crt, path: ca.crt}]}
  {{- else }}
  projected: {sources: []}  # An emptyDir would keep the autoscaler from removing the machine.
  {{- end }}
{{- end }}

{{/* The rest is internal. A list as argument has the context and a component. */}}

{{- define "concordkv.labels" -}}
{app.kubernetes.io/name: {{ include "concordkv.fullname" (first .) }}-{{ last . }}, app.kubernetes.io/instance: {{ quote (first .).Release.Name }}}
{{- end }}

{{- define "concordkv.metadata" -}}
name: {{ include "concordkv.fullname" (first .) }}{{ with last . }}-{{ . }}{{ end }}
namespace: {{ quote (first .).Release.Namespace }}
{{- end }}

{{- define "concordkv.domain" -}}
{{ include "concordkv.fullname" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "concordkv.endpoints" -}}
{{- range until (int .Values.replicaCount) }}
{{- if . }},{{ end }}{{ include "concordkv.fullname" $ }}-{{ . }}.{{ include "concordkv.domain" $ }}:6379
{{- end }}
{{- end }}

{{/* toString would print a large number of a file as 1e+06. */}}
{{- define "concordkv.text" -}}
{{ if kindIs "bool" . }}{{ ternary "yes" "no" . }}{{ else if kindIs "string" . }}{{ . }}{{ else if ne . nil }}{{ int64 . }}{{ end }}
{{- end }}

{{- define "concordkv.options" -}}
{{- $words := list }}
{{- range $name, $value := . }}
{{- if regexMatch "^(id|data-dir|initial-cluster|join|endpoints|(http-)?listen|listen-(client|peer|http)|advertise-(client|peer)|.*-file)$" $name }}
{{- fail (print "the chart manages the option " $name ": remove it from config") }}
{{- end }}
{{- if ne $value nil }}
{{- $words = append $words (print "--" $name "=" (include "concordkv.text" $value)) }}
{{- end }}
{{- end }}
{{- toJson $words }}
{{- end }}

{{- define "concordkv.claim" -}}
accessModes: [ReadWriteOnce]
resources: {requests: {storage: {{ quote .size }}}}
{{- with .storageClass }}
storageClassName: {{ eq . "-" | ternary "" . | quote }}
{{- end }}
{{- end }}

{{/* OpenShift assigns the user and the groups, and rejects a pod that names others. */}}
{{- define "concordkv.security" -}}
{{- $all := .Values.podSecurityContext | default dict }}
{{- if .Values.openshift }}{{ $all = omit $all "runAsUser" "runAsGroup" "fsGroup" }}{{ end }}
{{- toJson $all }}
{{- end }}

{{- define "concordkv.pod" -}}
enableServiceLinks: false
automountServiceAccountToken: {{ eq (last .) "manager" }}
securityContext: {{ include "concordkv.security" (first .) }}
{{- range $name, $value := pick (first .).Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ $name }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Ends inside the spec of the pod. It has no version, which would restart pods. */}}
{{- define "concordkv.workload" -}}
{{- $annotations := (first .).Values.podAnnotations | default dict }}
{{- /* The emptyDir of these pods has only temporary files, unless a restore is in progress. */}}
{{- if or (eq (last .) "backup") (and (eq (last .) "manager") (not (first .).Values.restore.from)) }}
{{- $annotations = merge dict $annotations (dict "cluster-autoscaler.kubernetes.io/safe-to-evict" "true") }}
{{- end -}}
selector: {matchLabels: {{ include "concordkv.labels" . }}}
template:
  metadata:
    labels: {{ include "concordkv.labels" . }}
    annotations: {{ toJson $annotations }}
  spec:
    {{- include "concordkv.pod" . | nindent 4 }}
{{- end }}

{{/* DoNotSchedule would exclude all machines that have no zone. */}}
{{- define "concordkv.spread" -}}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: {{ and (first .).Values.requireZones (eq (last .) "nodes") | ternary "DoNotSchedule" "ScheduleAnyway" }}
    labelSelector: {matchLabels: {{ include "concordkv.labels" . }}}
{{- end }}

{{/* Takes the context and a tag, which may be empty. */}}
{{- define "concordkv.container" -}}
{{- $image := (first .).Values.image -}}
image: "{{ $image.repository }}:{{ coalesce (last .) $image.tag (first .).Chart.AppVersion }}"
imagePullPolicy: {{ $image.pullPolicy }}
{{- if (first .).Values.openshift }}
workingDir: /  # Only the user 999 may enter that of the image.
{{- end }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
  {{- range $name, $value := pick (include "concordkv.security" (first .) | fromYaml) "runAsNonRoot" "runAsUser" "runAsGroup" "seccompProfile" }}
  {{ $name }}: {{ toJson $value }}
  {{- end }}
{{- end }}

{{/* The volume of /etc/concordkv, with only the secrets that the component needs. */}}
{{- define "concordkv.secrets" -}}
{{- $component := last . }}
{{- with first . -}}
- name: concordkv
  projected:
    defaultMode: 0440
    sources:
      {{- if has $component (list "nodes" "backup" "test") }}
      {{- $password := include "concordkv.passwordRef" . | fromYaml }}
      - secret: {name: {{ quote $password.name }}, items: [{key: {{ quote $password.key }}, path: password}]}
      {{- end }}
      {{- if eq $component "nodes" }}
      - secret:
          name: {{ include "concordkv.fullname" . }}-nodes
          items: [{key: cluster-secret, path: cluster-secret}, {key: setup-password, path: setup-password}]
      {{- end }}
      {{- if .Values.tls.enabled }}
      - secret:
          name: {{ required "tls.enabled needs tls.existingSecret" .Values.tls.existingSecret | quote }}
          items:
            - {key: ca.crt, path: ca.crt}
            {{- if has $component (list "nodes" "gateway") }}
            - {key: tls.crt, path: tls.crt}
            - {key: tls.key, path: tls.key}
            {{- end }}
      {{- end }}
      {{- if and .Values.backup.existingSecret (has $component (list "backup" "manager")) }}
      - secret: {name: {{ quote .Values.backup.existingSecret }}}
      {{- end }}
{{- end }}
{{- end }}

{{/* The variables that lead to the nodes. Takes the context and their prefix. */}}
{{- define "concordkv.client" -}}
- {name: {{ last . }}_ENDPOINTS, value: {{ include "concordkv.endpoints" (first .) | quote }}}
{{- if (first .).Values.tls.enabled }}
- {name: {{ last . }}_CACERT, value: /etc/concordkv/ca.crt}
- {name: {{ last . }}_TLS_NAME, value: {{ include "concordkv.host" (first .) }}}
{{- end }}
{{- end }}

{{/* verify and restore need as much memory as a node. */}}
{{- define "concordkv.toolResources" -}}
{requests: {cpu: 20m, memory: 64Mi}, limits: {{ toJson (.Values.resources).limits }}}
{{- end }}

{{/* Ends inside env. */}}
{{- define "concordkv.gateway" -}}
{{ include "concordkv.container" (list . .Values.gateway.image.tag) }}
command:
  - sh
  - -c
  - |
    case $POD_IP in *:*)
      export CONCORDKV_GATEWAY_HTTP_LISTEN='[::]:8380'
      [ "$CONCORDKV_GATEWAY_LISTEN" != 0.0.0.0:6379 ] || export CONCORDKV_GATEWAY_LISTEN='[::]:6379'
    esac
    exec concordkv-gateway "$@"
  - concordkv-gateway
args: {{ include "concordkv.options" .Values.gateway.config }}
ports: [{name: gateway-http, containerPort: 8380}]
startupProbe: {httpGet: {path: /livez, port: 8380}, periodSeconds: 1, failureThreshold: 30}
livenessProbe: {httpGet: {path: /livez, port: 8380}, timeoutSeconds: 5}
resources: {{ toJson .Values.gateway.resources }}
volumeMounts: [{name: concordkv, mountPath: /etc/concordkv, readOnly: true}]
env:
  {{- include "concordkv.client" (list . "CONCORDKV_GATEWAY") | nindent 2 }}
  - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
  - {name: CONCORDKV_GATEWAY_HTTP_LISTEN, value: "0.0.0.0:8380"}
{{- end }}
