# Values of the chart openstack-cloud-controller-manager. values.schema.json and README.md say the same.

# The image. A published chart names its own; with the chart in the source tree, push one and name it.
image:
  # The name in your registry.
  repository: registry.example.org/underlay/openstack-cloud-controller-manager
  # The version. Empty: appVersion of the chart.
  tag: ""
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # Refuse an image that is only an example name or is one of kubernetes/cloud-provider-openstack. Off: the pods run
  # exactly what repository and tag name.
  check: true
# Secrets for the registry of the image.
imagePullSecrets: []

# The Kubernetes cluster.
cluster:
  # Its name, which is part of the names of its load balancers. A running cluster has to keep it.
  name: kubernetes
  # The range of all pod CIDRs, as kube-controller-manager has it, such as 10.244.0.0/16. Dual-stack: one of each
  # family, with a comma. With it each node gets a route on the tenant router. Empty: no pod routes, for clusters
  # with an overlay network.
  cidr: ""

# The sections of cloud.conf, with the keys of docs/reference/cloud-conf.md.
cloudConfig:
  # [Global]: the cloud and the credentials.
  global: {}
  # [Networking]: which addresses nodes have.
  networking: {}
  # [LoadBalancer]: how load balancers are created.
  loadBalancer: {}
  # [BlockStorage]: for the CSI driver.
  blockStorage: {}
  # [Metadata]: where a node finds its server.
  metadata: {}
  # [Route]: the router of the pod routes.
  route: {}
  # [LoadBalancerClass "NAME"], each by its name.
  loadBalancerClass: {}
# The whole cloud.conf as text, in place of the sections in cloudConfig.
cloudConfigContents: ""
# The Secret with cloud.conf.
secret:
  # Mount the Secret. Without it, cloud.conf has to reach /etc/config in another way, for instance by an injector.
  enabled: true
  # Create the Secret from cloudConfig. Turn it off if the Secret exists.
  create: true
  # The Secret's name, in the namespace of the release.
  name: cloud-config

# A token of the controller's ServiceAccount, to log in with: docs/how-to/log-in-without-a-secret.md.
serviceAccountToken:
  # The audience that Keystone expects. With it the token is at /var/run/secrets/openstack/token. Empty: no token.
  audience: ""
# For a control plane in a management cluster, with one release in each cluster:
# docs/how-to/run-in-a-management-cluster.md.
hosted:
  # Which of the two this is: management gets the pods, workload their rights. Empty: one cluster has all.
  cluster: ""
  # In the management cluster: the Secret with a kubeconfig for the workload cluster.
  kubeconfigSecret: ""
  # Its key. The default is that of Cluster API.
  kubeconfigKey: value

# The controllers that run. "*" stands for all, and a name with "-" before it turns that one off.
enabledControllers:
  - cloud-node
  - cloud-node-lifecycle
  - route
  - service
# More arguments: a list, or a string with one list item per line, which may contain templates.
controllerExtraArgs: {}
# More environment variables.
extraEnv: []
# The log level.
logVerbosityLevel: 2
# Write the region into the provider IDs of new nodes.
regionalProviderIDs: false
# The address of the plain HTTP check GET /cloud, which reports whether OpenStack responds. Empty: disabled.
cloudCheckAddress: 127.0.0.1:10268

# DaemonSet, with a pod on each selected node, or Deployment.
kind: DaemonSet
# The pods of a Deployment. Each needs a node of its own.
replicaCount: 1
# Labels that the nodes must have. The label node-role.kubernetes.io/control-plane is required by default; set it to a
# value or null here to override that.
nodeSelector: {}
# Require the label node-role.kubernetes.io/control-plane, with any value, unless nodeSelector names it.
controlPlaneOnly: true
# The affinity of the pods. Required node terms replace the label that controlPlaneOnly requires.
affinity: {}
# Taints that the pods tolerate. Those that this controller or Cilium removes are always tolerated, and so is
# every NoSchedule taint if a DaemonSet runs only on the control plane.
tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - key: node-role.kubernetes.io/etcd
    operator: Exists
  - key: CriticalAddonsOnly
    operator: Exists
# The priority class. Empty: system-cluster-critical.
priorityClassName: ""
# Run on the network of the node. Turn it off only if pods get their network without this controller.
hostNetwork: true
# The DNS policy. Default: the resolvers of the node, which work before the cluster's DNS does.
dnsPolicy: Default
# Entries for /etc/hosts.
hostAliases: []
# Requests and limits. Empty: 50m CPU, and 128Mi to 1Gi.
resources: {}
# The liveness probe. Empty: GET /healthz, which does not depend on the cloud.
livenessProbe: {}
# The readiness probe.
readinessProbe: {}
# The security context of the pods. Empty: an unprivileged user.
podSecurityContext: {}
# The security context of the container. Empty: a read-only filesystem and no capabilities.
securityContext: {}
# Containers that run first.
extraInitContainers: []
# More volumes.
extraVolumes: []
# Mounts of the extra volumes.
extraVolumeMounts: []
# Annotations of the pods.
podAnnotations: {}
# Labels of the pods.
podLabels: {}
# Annotations of all objects.
commonAnnotations: {}

# The name of the workload, instead of that of the chart. It is part of the selector, so an installed release has
# to keep it.
nameOverride: ""
# The ServiceAccount. Empty: cloud-controller-manager.
serviceAccountName: ""
# The ClusterRole. Empty: system:cloud-controller-manager. The release has another one with the rights that it needs and
# a name of its own, for clusters that rewrite this one.
clusterRoleName: ""
# More rules for that ClusterRole.
extraRules: []
# On the first upgrade to this chart, give each value that is not set what the installed pods have, and keep that in
# later upgrades.
keepInstalled: true

# A ValidatingAdmissionPolicy for clusters that teams share: docs/how-to/share-a-cluster.md.
admissionPolicy:
  # Create it. It needs Kubernetes 1.30.
  enabled: false
  # What it refuses: all, or some of sharing, addresses, certificates and cloud-ids.
  restrict: [all]
  # The namespaces to which it does not apply.
  exemptNamespaces: [kube-system]
  # Deny, or Warn and Audit to refuse nothing.
  actions: [Deny]

# Metrics for the Prometheus operator.
serviceMonitor:
  # Create a ServiceMonitor, and serve /metrics on all addresses of the node. Clients need a token.
  enabled: false
  # Its labels, by which Prometheus finds it.
  additionalLabels: {}
  # How Prometheus logs in, such as {credentials: {name: SECRET, key: token}}. Empty: with the token file of its own
  # pod, which Grafana Alloy and a hardened operator refuse.
  authorization: {}
# Alerts for the Prometheus operator.
prometheusRule:
  # Create them.
  enabled: false
  # Their labels, by which Prometheus finds them.
  additionalLabels: {}
# A dashboard for Grafana, in a ConfigMap that its sidecar finds by the label grafana_dashboard.
dashboard:
  # Create it.
  enabled: false
  # Additional labels for it.
  additionalLabels: {}
