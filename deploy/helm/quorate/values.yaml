# Every name below is that of a machine in the inventory of `quorate init`. The chart reads the machine's bundle from the Secret of
# that name, and gives the name to its Service. It creates no secrets.
#
# All pods but those of nodes leave a lost worker 10 seconds after Kubernetes has noticed the loss. To change that, name the taints
# node.kubernetes.io/unreachable and node.kubernetes.io/not-ready in a component's `tolerations`.

image:
  # Required: where you have pushed the image of `make image`.
  repository: ""
  # Default: the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # Names of Secrets.
  pullSecrets: []

# The label of Kubernetes' nodes whose values are the zones of the inventory.
zoneLabel: topology.kubernetes.io/zone

# A platform that assigns users itself needs null for runAsUser, runAsGroup and fsGroup.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  # Lets the process read its Secret, which belongs to root, and write to its volume.
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile:
    type: RuntimeDefault

node:
  # Required: at least three, each as {name: quorate-node-1, zone: zone-a}.
  machines: []
  # The replicas that every shard has now, 3 or 5. With 5, evictions may take two nodes at a time. It changes no shard: `replicas` in the
  # inventory, or `quorate admin placement`, does.
  shardReplicas: 3
  # Kubernetes refuses to change these after the installation. To grow a volume, edit its claim.
  storage:
    size: 50Gi
    # Default: the cluster's default class. It must create volumes in the zone of their pod (WaitForFirstConsumer).
    className: ""
  # The caches follow the limit of memory, and the threads that of the processor, if there is one.
  resources:
    requests: { cpu: "1", memory: 6Gi }
    limits: { memory: 6Gi }
  # Variables of the environment, such as QUORATE_LOG.
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # A service account that exists. Default: that of the namespace.
  serviceAccountName: ""

# For terminals and operators. The Service NAME-internal, with port 7400, also includes the gateways that are not ready.
gateway:
  name: quorate-gateway
  replicas: 3
  service:
    # A load balancer must pass TCP through: the gateway ends TLS itself.
    type: ClusterIP
    port: 7400
    annotations: {}
  # Adds the Service NAME-tills, with port 7470, for an ingress that connects with TLS. The bundle needs [tills] on that port.
  tills: false
  resources:
    requests: { cpu: "1", memory: 2Gi }
    limits: { memory: 2Gi }
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  serviceAccountName: ""

# For the public. It serves plain HTTP, so put an ingress in front: see docs/operating/containers.md.
publicGateway:
  enabled: false
  name: quorate-public
  replicas: 2
  service:
    type: ClusterIP
    port: 7480
    annotations: {}
  resources:
    requests: { cpu: 250m, memory: 512Mi }
    limits: { memory: 512Mi }
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  serviceAccountName: ""

# Writes the continuous archive. The inventory's [archive] must name a bucket.
archiver:
  enabled: false
  name: quorate-archiver
  # The name of a Secret with the variables of the object store, such as AWS_ACCESS_KEY_ID; "" for none.
  credentialsSecret: quorate-archive-credentials
  resources:
    requests: { cpu: 250m, memory: 1Gi }
    limits: { memory: 1Gi }
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # For an identity of the cloud in place of a key. No other component may have the same one.
  serviceAccountName: ""

# The console at which staff sign in. It needs the inventory's [console] with `https`, and an ingress: see docs/operating/sign-in.md.
console:
  enabled: false
  name: quorate-console
  resources:
    requests: { cpu: 250m, memory: 512Mi }
    limits: { memory: 1Gi }
  env: {}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  serviceAccountName: ""

# Objects for the Prometheus Operator.
monitoring:
  podMonitor: false
  prometheusRule: false
  interval: 15s
  # The labels by which your Prometheus selects them.
  labels: {}
