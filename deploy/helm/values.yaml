# Each value can be changed by --set or a file of your own; docs/production.md says how.

image:
  repository: carillon
  # Default: the version of the chart.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Stands in the subjects of NATS.
cluster: carillon

# Name of a secret with `cluster-key` and `api-token`, and `nats-node-password` if nats.url is set. Empty: the chart makes one, once.
# `helm template` and Argo CD cannot see what is there, and would change the key each time: with them make the secret yourself.
existingSecret: ""

nats:
  # Empty: the servers bring NATS along.
  url: ""
  user: node

# "off", optional or required: TLS between all nodes, and HTTPS, with certificates that the servers issue themselves.
# Null: required for a new installation without nats.url, and unchanged by an upgrade. With `helm template` or Argo CD, set it
# yourself. A running cluster must pass through `optional`: see docs/production.md.
encryption: null
# Further names and addresses for the servers' certificates. The Service's names are always included.
tlsNames: []

# Whether jobs run as a separate user, who cannot read the secret or the data: see docs/job-isolation.md. Containers then
# start as root, which the Pod Security Standard `baseline` allows and `restricted` does not; the node runs as user 1000.
# Null: true for a new installation without kubernetesJobs, and unchanged by an upgrade.
isolateJobs: null

# Scheduled and continuous backups: see docs/production.md.
backup:
  # An s3:// URL, or a folder on a ReadWriteMany volume from servers.volumes and servers.volumeMounts. Empty: no backups.
  dir: ""
  # Name of a Secret whose keys become environment variables of the servers, such as AWS_ACCESS_KEY_ID.
  credentialsSecret: ""
  every: 24h
  keep: 14
  continuous: true
  # Whether an empty cluster that finds its predecessor's backups refuses new work until you restore or decide not to.
  awaitRestore: true

# Lets jobs use the executor `kubernetes`: the pods get a service account that may run Jobs.
kubernetesJobs:
  # All jobs can use the account then, and thereby any secret in these namespaces.
  enabled: false
  # Empty: the namespace of the release.
  namespaces: []

# Name of a service account of your own. Empty: the default one, or with kubernetesJobs one that the chart makes.
serviceAccount: ""

# They agree on jobs and runs. Choose 1, 3 or 5 at the installation: a server that comes later is added by `carillon cluster add`.
servers:
  replicas: 3
  # How many runs each server executes at a time; 0 leaves all work to the agents.
  slots: 0
  storage: 10Gi
  # Empty: the default of the Kubernetes cluster. Local disks that sync quickly are best.
  storageClass: ""
  resources:
    requests: { cpu: 250m, memory: 256Mi }
    limits: { memory: 1Gi }
  # More variables, such as `CARILLON_LOG_LEVEL: debug`, or from a secret:
  # `AWS_SECRET_ACCESS_KEY: { valueFrom: { secretKeyRef: { name: backup, key: password } } }`
  env: {}
  # More volumes, and where they are mounted, written as in a pod.
  volumes: []
  volumeMounts: []
  nodeSelector: {}
  tolerations: []
  annotations: {}

# They do the work.
agents:
  replicas: 2
  # Whether agents get ephemeral identities instead of the cluster key and the admin token. Requires `encryption`.
  # Their tags then come only from `tags`. Null: true for a new, encrypted installation, unless kubernetesJobs may use the
  # release's namespace, and unchanged by an upgrade.
  identities: null
  # As in `my_role=web,zone=a`.
  tags: ""
  # How long running work may go on when a pod stops.
  drainSeconds: 60
  # Whether a rollout starts a new agent before it stops an old one. A job with `targets: all` can then run on both.
  # With false, the cluster has one agent fewer meanwhile. Null: true only if there is a single agent.
  surge: null
  # With cgroup v2 a job that exceeds the pod's memory limit ends the agent and all its runs: give jobs a `memory` of their own.
  resources:
    requests: { cpu: 250m, memory: 256Mi }
  # By load, in place of `replicas`.
  autoscaling:
    enabled: false
    minReplicas: 2
    maxReplicas: 20
    cpuUtilization: 70
  env: {}
  volumes: []
  volumeMounts: []
  nodeSelector: {}
  tolerations: []
  annotations: {}

service:
  type: ClusterIP
  port: 8080

ingress:
  enabled: false
  className: ""
  host: carillon.example.com
  annotations: {}
  # Name of a secret of type kubernetes.io/tls.
  tlsSecret: ""

# Lets only this release's pods reach NATS. HTTP stays open; it asks for a token.
networkPolicy:
  enabled: true

# For the Prometheus Operator. With `encryption` and agents.identities, it gets tokens that can read only metrics.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
