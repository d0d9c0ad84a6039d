# Values of the chart openstack-cloud-controller-manager. values.schema.json and README.md say the same.

# The container image. Published charts set it; with the chart from the source tree, you must set it.
image:
  # The image repository in your registry.
  repository: registry.example.org/underlay/openstack-cloud-controller-manager
  # The image tag. Defaults to the chart's appVersion.
  tag: ""
  # Always, IfNotPresent or Never.
  pullPolicy: IfNotPresent
  # Reject placeholder and upstream images. If false, repository and tag are used as given.
  check: true
# Secrets for the registry of the image.
imagePullSecrets: []

# The Kubernetes cluster.
cluster:
  # The cluster name, which is part of load balancer names. It should be unique in the OpenStack project.
  name: kubernetes
  # The cluster CIDR of kube-controller-manager, such as 10.244.0.0/16, or two comma-separated CIDRs for dual-stack.
  # Setting it enables pod routes. Leave it empty with an overlay network.
  cidr: ""
  # The pod range of a network plugin with its own IPAM, such as 10.244.0.0/16, or two comma-separated CIDRs for
  # dual-stack. Setting it allows the range on the port of every node, so that the plugin needs no tunnel. It overrides
  # cidr, and removes the cluster's pod routes.
  allowCIDR: ""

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

# A token of the controller's ServiceAccount, to log in with: docs/how-to/authenticate-with-oidc.md.
serviceAccountToken:
  # The audience that Keystone expects. With it the token is at /var/run/secrets/openstack/token. Default: no token.
  audience: ""
# For a control plane in a management cluster, with one release in each cluster:
# docs/how-to/run-in-a-management-cluster.md.
hosted:
  # Set to management to install only the pods, or workload to install only RBAC. Empty installs everything.
  cluster: ""
  # In the management cluster: the Secret with a kubeconfig for the workload cluster.
  kubeconfigSecret: ""
  # The kubeconfig's key in the Secret. The default matches Cluster API.
  kubeconfigKey: value

# The controllers that run. "*" stands for all, and a name with "-" before it turns that one off.
enabledControllers:
  - cloud-node
  - cloud-node-lifecycle
  - route
  - service
# Additional arguments, as a list or a templated string with one list item per line.
controllerExtraArgs: {}
# Additional environment variables.
extraEnv: []
# The log level.
logVerbosityLevel: 2
# Write the region into the provider IDs of new nodes.
regionalProviderIDs: false
# The address of the plain HTTP check GET /cloud, which reports whether OpenStack responds. An empty value disables it.
cloudCheckAddress: 127.0.0.1:10268

# DaemonSet, with a pod on each selected node, or Deployment.
kind: DaemonSet
# The number of Deployment replicas. Each needs its own node.
replicaCount: 1
# Labels that the nodes must have. The label node-role.kubernetes.io/control-plane is required by default; set it to a
# value or null here to override that.
nodeSelector: {}
# Require the label node-role.kubernetes.io/control-plane, with any value, unless nodeSelector names it.
controlPlaneOnly: true
# The affinity of the pods. Required node terms replace the label that controlPlaneOnly requires.
affinity: {}
# Taints that the pods tolerate. Those that this controller, Cluster API or Cilium removes are always tolerated, and so is
# every NoSchedule taint if a DaemonSet runs only on the control plane.
tolerations:
  - key: node-role.kubernetes.io/control-plane
    operator: Exists
  - key: node-role.kubernetes.io/etcd
    operator: Exists
  - key: CriticalAddonsOnly
    operator: Exists
# The priority class. Default: system-cluster-critical.
priorityClassName: ""
# Use the host network. Disable this only if pod networking works without this controller.
hostNetwork: true
# The DNS policy. The policy Default uses the resolvers of the node, which work before the cluster's DNS does.
dnsPolicy: Default
# Entries for /etc/hosts.
hostAliases: []
# Requests and limits. Default: 50m CPU, and 128Mi to 1Gi.
resources: {}
# The liveness probe. Default: GET /healthz, which does not depend on the cloud.
livenessProbe: {}
# The readiness probe.
readinessProbe: {}
# The security context of the pods. Default: an unprivileged user.
podSecurityContext: {}
# The security context of the container. It is merged into the default: a read-only filesystem and no capabilities.
securityContext: {}
# Additional init containers.
extraInitContainers: []
# Additional volumes.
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
# The ServiceAccount. Default: cloud-controller-manager.
serviceAccountName: ""
# The ClusterRole name. Defaults to system:cloud-controller-manager. The chart also creates a second role, in case
# your distribution overwrites this one.
clusterRoleName: ""
# Additional RBAC rules for the ClusterRole.
extraRules: []
# When you upgrade from another chart, copy unset values from the installed pods and preserve them in later upgrades.
keepInstalled: true

# A ValidatingAdmissionPolicy for clusters that teams share: docs/how-to/isolate-tenants.md.
admissionPolicy:
  # Create the policy. Requires Kubernetes 1.30.
  enabled: false
  # The restrictions to enforce: all, or any of sharing, addresses, certificates and cloud-ids.
  restrict: [all]
  # Namespaces that are exempt from the policy.
  exemptNamespaces: [kube-system]
  # Deny to reject violations, or Warn and Audit to only report them.
  actions: [Deny]

# Metrics for the Prometheus operator.
serviceMonitor:
  # Create a ServiceMonitor, and serve /metrics on all addresses of the node. Clients need a token unless anonymous is
  # true.
  enabled: false
  # Labels that Prometheus uses to select the monitor.
  additionalLabels: {}
  # Credentials for Prometheus, such as {credentials: {name: SECRET, key: token}}. Defaults to its ServiceAccount
  # token file, which Grafana Alloy and hardened operators reject.
  authorization: {}
  # Let every client that reaches the port read /metrics, so that the ServiceMonitor needs no token. Default: false.
  anonymous:
# Alerts for the Prometheus operator.
prometheusRule:
  # Whether to create the PrometheusRule.
  enabled: false
  # Labels that Prometheus uses to select the rules.
  additionalLabels: {}
  # URL of the manual's website. If set, each alert has a runbook_url annotation.
  manualURL: ""
# A dashboard for Grafana, in a ConfigMap that its sidecar finds by the label grafana_dashboard.
dashboard:
  # Whether to create this resource.
  enabled: false
  # Additional labels for the ConfigMap.
  additionalLabels: {}
