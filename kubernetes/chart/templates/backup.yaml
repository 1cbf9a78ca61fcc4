{{- if .Values.backup.enabled }}
{{- $backup := list . "backup" -}}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "concordkv.metadata" $backup | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
spec: {{- include "concordkv.claim" .Values.backup.persistence | nindent 2 }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "concordkv.metadata" $backup | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}  # Only one process at a time can write the directory.
  {{- include "concordkv.workload" $backup | nindent 2 }}
      terminationGracePeriodSeconds: 90  # for the last round
      containers:
        - name: backup
          {{- include "concordkv.container" (list . "") | nindent 10 }}
          command:
            {{- if .Values.backup.anyCluster }}
            - concordctl
            - backup
            - /backups/concordkv
            - --follow
            - --any-cluster
            {{- else }}
            # Each cluster gets its own directory. After a restore, the old backup exits.
            - bash
            - -c
            - |
              trap exit TERM
              until [[ $(concordctl exec INFO) =~ cluster_id:(0*[1-9a-f][0-9a-f]*) ]]; do sleep 2; done
              exec concordctl backup "/backups/${BASH_REMATCH[1]}" --follow "$@"
            - backup
            {{- end }}
            - --keep={{ include "concordkv.text" .Values.backup.keep }}
            {{- with .Values.backup.remote }}
            - {{ print "--copy-to=" . | quote }}
            {{- end }}
            {{- if .Values.backup.trimCopy }}
            {{- $_ := required "backup.trimCopy needs backup.remote" .Values.backup.remote }}
            - --trim-copy
            {{- end }}
          env:
            - {name: CONCORDKV_PASSWORD_FILE, value: /etc/concordkv/password}
            - {name: RCLONE_CONFIG, value: /etc/concordkv/rclone.conf}
            {{- include "concordkv.client" (list . "CONCORDKV") | nindent 12 }}
          resources: {{ include "concordkv.toolResources" . }}
          volumeMounts:
            - {name: concordkv, mountPath: /etc/concordkv, readOnly: true}
            - {name: backups, mountPath: /backups}
            - {name: tmp, mountPath: /var/tmp}
      volumes: {{- include "concordkv.secrets" $backup | nindent 8 }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ include "concordkv.fullname" . }}-backup}}
        - {name: tmp, emptyDir: {}}
{{- else if .Values.backup.remote }}
{{- fail "backup.remote needs backup.enabled" }}
{{- end }}
