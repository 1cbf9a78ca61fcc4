# See docs/KUBERNETES.md.

nameOverride: ""
fullnameOverride: ""
image:
  repository: concordkv
  tag: ""  # empty: the chart's version
  pullPolicy: IfNotPresent
imagePullSecrets: []

replicaCount: 3  # or 5
# Let the nodes share a machine, for a trial. They then reserve few resources.
singleMachine: false
# Spread the nodes evenly over zones even if a pod must wait for a machine.
# Otherwise that is a preference, so that machines without a zone work too.
requireZones: false
# Options of `concordkv --help`, such as {max-clients: 20000}.
config: {}
# The data may take 60% of the memory limit. A CPU limit would cause elections.
resources:
  requests: {cpu: 500m}  # The request for memory follows its limit.
  limits: {memory: 2Gi}
# Kubernetes refuses a later change of these two.
persistence: {size: 10Gi, storageClass: ""}

# These five apply to all pods.
podAnnotations: {}
nodeSelector: {}
tolerations: []
priorityClassName: ""
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
# Leave runAsUser, runAsGroup and fsGroup to OpenShift.
openshift: false

auth:
  password: ""  # empty: keep the present password, or create a random one
  existingSecret: ""
  existingSecretPasswordKey: password
tls:
  enabled: false
  # Has tls.crt, tls.key and ca.crt, for the name SERVICE.NAMESPACE.svc.
  existingSecret: ""

service: {type: ClusterIP, port: 6379, annotations: {}}
gateway:
  replicaCount: 3
  # Set it to keep the gateways running while image.tag changes.
  image: {tag: ""}
  # Options of `concordkv-gateway --help`, also for sidecars.
  config: {route: nearest}
  resources:
    requests: {cpu: 100m, memory: 32Mi}
    limits: {memory: 1Gi}

backup:
  enabled: false
  anyCluster: true  # use /backups/concordkv; false: /backups/CLUSTER-ID for each cluster
  keep: 7d
  remote: ""  # such as offsite:concordkv
  trimCopy: false  # apply keep to the remote too
  existingSecret: ""  # has rclone.conf; also for a restore
  persistence: {size: 50Gi, storageClass: ""}
# A restore runs once, and only when all nodes are empty.
restore:
  from: ""  # a remote, or a folder of /backups on the backup's volume
  at: ""  # a time or an index; empty: the last write
  # Reserved while `from` is set, such as {memory: 2Gi, ephemeral-storage: 10Gi}.
  requests: {}

# These need the Prometheus Operator.
metrics:
  podMonitor: {enabled: false, interval: 15s, labels: {}}
  # Most rules cover all clusters, so set ownOnly in all releases but one.
  # It keeps only the alerts for absent pods of this release.
  prometheusRule: {enabled: false, ownOnly: false, labels: {}}

test:
  # Checks of `concordctl doctor` whose findings do not fail `helm test`.
  # logins reports that applications use the default user.
  ignore: [logins]
