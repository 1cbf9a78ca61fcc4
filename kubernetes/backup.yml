# A continuous backup of the cluster of concordkv.yml; see docs/BACKUP.md.
#
#   kubectl exec deployment/concordkv-backup -- concordctl verify /backups/concordkv --max-age 10m
#
# For an off-site copy, add --copy-to and your remote to the command, and run:
#
#   kubectl create secret generic concordkv-rclone --from-file=rclone.conf
#
# On OpenShift, delete runAsUser, runAsGroup and fsGroup.

# Choose a storage class that does not share a disk or a zone with the nodes.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: concordkv-backup
  labels: {app.kubernetes.io/name: concordkv-backup}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 50Gi}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: concordkv-backup
  labels: {app.kubernetes.io/name: concordkv-backup}
spec:
  replicas: 1
  # Only one process at a time can write the directory.
  strategy: {type: Recreate}
  selector:
    matchLabels: {app.kubernetes.io/name: concordkv-backup}
  template:
    metadata:
      labels: {app.kubernetes.io/name: concordkv-backup}
      # The emptyDir has only temporary files.
      annotations: {cluster-autoscaler.kubernetes.io/safe-to-evict: "true"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90  # for the last round
      securityContext:
        runAsNonRoot: true
        runAsUser: 999
        runAsGroup: 999
        fsGroup: 999
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: backup
          image: concordkv:1.4.0-dev
          workingDir: /  # Only the user 999 may enter that of the image.
          command: [concordctl, backup, /backups/concordkv, --follow, --any-cluster, --keep, 7d]
          env:
            - name: NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: DOMAIN, value: concordkv-nodes.$(NAMESPACE).svc}
            - name: CONCORDKV_ENDPOINTS
              value: >-
                concordkv-0.$(DOMAIN):6379,
                concordkv-1.$(DOMAIN):6379,
                concordkv-2.$(DOMAIN):6379
            - {name: CONCORDKV_PASSWORD_FILE, value: /etc/concordkv/password}
            - {name: RCLONE_CONFIG, value: /etc/rclone/rclone.conf}
          # verify and restore need as much memory as a node.
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {memory: 2Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: backups, mountPath: /backups}
            - {name: secrets, mountPath: /etc/concordkv, readOnly: true}
            - {name: rclone, mountPath: /etc/rclone, readOnly: true}
            - {name: downloads, mountPath: /var/tmp}
      volumes:
        - name: backups
          persistentVolumeClaim: {claimName: concordkv-backup}
        - name: secrets
          secret:
            secretName: concordkv
            defaultMode: 0440
            items: [{key: password, path: password}]
        - name: rclone
          secret: {secretName: concordkv-rclone, defaultMode: 0440, optional: true}
        - {name: downloads, emptyDir: {}}
