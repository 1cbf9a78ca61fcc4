{{- $name := include "concordkv.fullname" . }}
{{- $manager := list . "manager" }}
{{- $secret := empty .Values.auth.existingSecret | ternary $name "" }}
{{- $at := include "concordkv.text" .Values.restore.at }}
{{- $from := .Values.restore.from | default "" }}
{{- $fromVolume := hasPrefix "/" $from }}
{{- if and $fromVolume (not .Values.backup.enabled) }}
{{- fail "restore.from names the backup's volume: set backup.enabled" }}
{{- end }}
{{- if and .Values.auth.password .Values.auth.existingSecret }}
{{- fail "set only one of auth.password and auth.existingSecret" }}
{{- end }}
{{- /* The manager fills the secrets and the state. Helm and GitOps tools keep keys that
a chart never renders, so these objects need neither lookup nor random values. */}}
{{- if $secret }}
apiVersion: v1
kind: Secret
metadata: {{- include "concordkv.metadata" (list . "") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
# Never empty: removing the last key would remove all of data, with the password.
data:
  host: {{ include "concordkv.host" . | b64enc }}
  {{- with .Values.auth.password }}
  requested-password: {{ b64enc . | quote }}
  {{- end }}
---
{{- end }}
apiVersion: v1
kind: Secret
metadata: {{- include "concordkv.metadata" (list . "nodes") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordkv.metadata" (list . "state") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordkv.metadata" (list . "install") | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata: {{- include "concordkv.metadata" $manager | nindent 2 }}
data:
  manager.sh: | {{- .Files.Get "files/manager.sh" | nindent 4 }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- include "concordkv.metadata" $manager | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- include "concordkv.metadata" $manager | nindent 2 }}
rules:
  {{- $pods := list }}
  {{- range until (int .Values.replicaCount) }}{{ $pods = append $pods (print $name "-" .) }}{{ end }}
  - {apiGroups: [""], resources: [pods], verbs: [get, delete], resourceNames: {{ toJson $pods }}}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create], resourceNames: {{ toJson $pods }}}
  - {apiGroups: [""], resources: [secrets], verbs: [get, patch], resourceNames: [{{ $name }}-nodes, {{ $secret }}]}
  - {apiGroups: [""], resources: [configmaps], verbs: [get, patch], resourceNames: [{{ $name }}-state, {{ $name }}-install]}
  - {apiGroups: [apps], resources: [statefulsets], verbs: [get], resourceNames: [{{ $name }}]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- include "concordkv.metadata" $manager | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-manager}
subjects: [{kind: ServiceAccount, name: {{ $name }}-manager, namespace: {{ quote .Release.Namespace }}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "concordkv.metadata" $manager | nindent 2 }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  progressDeadlineSeconds: 86400  # An update or a restore can take long.
  {{- include "concordkv.workload" $manager | nindent 2 }}
      serviceAccountName: {{ $name }}-manager
      # Recreate waits until the old pod is gone. With 0, that needs no reply from its
      # machine, which may be dead. The pod's token for the API expires with the pod.
      terminationGracePeriodSeconds: 0
      {{- if $fromVolume }}
      affinity:  # Only one machine can mount the backup's volume.
        podAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {{ include "concordkv.labels" (list . "backup") }}}
      {{- end }}
      containers:
        - name: manager
          {{- include "concordkv.container" (list . "") | nindent 10 }}
          command: [bash, /manager/manager.sh]
          env:
            # A new pod is unready until the nodes are updated, so `helm --wait` waits for them.
            - name: CHECKSUM
              value: {{ include (print .Template.BasePath "/nodes.yaml") . | print (.Files.Get "files/manager.sh") | sha256sum | quote }}
            - {name: NAME, value: {{ $name }}}
            - {name: NAMESPACE, value: {{ quote .Release.Namespace }}}
            - {name: DOMAIN, value: {{ include "concordkv.domain" . }}}
            - {name: REPLICAS, value: {{ quote .Values.replicaCount }}}
            - {name: PASSWORD_SECRET, value: {{ quote $secret }}}
            - {name: RESTORE_FROM, value: {{ quote $from }}}
            - {name: RESTORE_AT, value: {{ quote $at }}}
            - {name: RESTORE_ID, value: "{{ with $from }}{{ print . " " $at | sha256sum }}{{ end }}"}
            - {name: RCLONE_CONFIG, value: /etc/concordkv/rclone.conf}
            - {name: TMPDIR, value: /var/tmp}
            {{- include "concordkv.client" (list . "CONCORDKV") | nindent 12 }}
          readinessProbe: {exec: {command: [test, -e, /var/tmp/ready]}, periodSeconds: 5, timeoutSeconds: 5}
          {{- $resources := include "concordkv.toolResources" . | fromYaml }}
          {{- if $from }}{{ $_ := mergeOverwrite $resources.requests (.Values.restore.requests | default dict) }}{{ end }}
          resources: {{ toJson $resources }}
          volumeMounts:
            - {name: concordkv, mountPath: /etc/concordkv, readOnly: true}
            - {name: script, mountPath: /manager, readOnly: true}
            - {name: tmp, mountPath: /var/tmp}
            {{- if $fromVolume }}
            - {name: backups, mountPath: /backups, readOnly: true}
            {{- end }}
      volumes: {{- include "concordkv.secrets" $manager | nindent 8 }}
        - {name: script, configMap: {name: {{ $name }}-manager}}
        - {name: tmp, emptyDir: {}}
        {{- if $fromVolume }}
        - {name: backups, persistentVolumeClaim: {claimName: {{ $name }}-backup}}
        {{- end }}
