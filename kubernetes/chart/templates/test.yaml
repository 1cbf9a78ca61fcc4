{{- $test := list . "test" }}
{{- $ignored := .Values.test.ignore | default list }}
{{- if not .Values.tls.enabled }}{{ $ignored = append $ignored "tls" }}{{ end }}
{{- if not .Values.backup.enabled }}{{ $ignored = append $ignored "backup" }}{{ end -}}
apiVersion: v1
kind: Pod
metadata: {{- include "concordkv.metadata" $test | nindent 2 }}
  annotations: {{ merge (dict "helm.sh/hook" "test") (.Values.podAnnotations | default dict) | toJson }}
spec:
  {{- include "concordkv.pod" $test | nindent 2 }}
  restartPolicy: Never
  containers:
    - name: doctor
      {{- include "concordkv.container" (list . "") | nindent 6 }}
      command:
        - sh
        - -c
        - |
          {{- if .Values.gateway.replicaCount }}
          concordctl exec --direct --endpoints {{ include "concordkv.host" . }}:{{ .Values.service.port }} DBSIZE || exit
          {{- end }}
          report=$(concordctl doctor)
          code=$?
          echo "$report"
          findings=$(echo "$report" | grep -E '^[a-z]+ \(') || exit $code
          echo "the values accept these findings: {{ join ", " $ignored }}"
          ! echo "$findings" | grep -Eqv '^({{ join "|" $ignored }}) '
      env:
        - {name: CONCORDKV_PASSWORD_FILE, value: /etc/concordkv/password}
        {{- include "concordkv.client" (list . "CONCORDKV") | nindent 8 }}
      resources: {{ include "concordkv.toolResources" . }}
      volumeMounts: [{name: concordkv, mountPath: /etc/concordkv, readOnly: true}]
  volumes: {{- include "concordkv.secrets" $test | nindent 4 }}
