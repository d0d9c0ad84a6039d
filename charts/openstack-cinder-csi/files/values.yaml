# Values of the chart openstack-cinder-csi. values.schema.json and README.md say the same.

# The prefix of the workloads' names, instead of openstack-cinder-csi. It is part of their selectors, so an installed
# release has to keep it.
nameOverride: ""
# Has no effect.
fullnameOverride: ""
# The cluster's name, which is written into the metadata of all volumes. Use that of the controller manager's
# --cluster-name.
clusterID: kubernetes
# How long the sidecars wait for a response from the driver.
timeout: 3m
# The log level of all containers.
logVerbosityLevel: 2
# Follow the affinity and anti-affinity annotations of claims.
pvcAnnotations: false
# The priority class of all pods. Empty: system-cluster-critical for the controller, system-node-critical on
# nodes.
priorityClassName: ""
# Secrets for the registries of all images.
imagePullSecrets: []
# Labels of the workloads and their pods.
extraLabels: {}
# Annotations of the workloads, their pods and the PodMonitor.
commonAnnotations: {}
# More rules for the ClusterRoles: a list for each of attacher, provisioner, resizer, snapshotter and nodeplugin.
extraRules: {}
# On the first upgrade to this chart, give each value that is not set what the installed pods have, and keep that in
# later upgrades.
keepInstalled: true

# Newer fields of the CSIDriver object. An API server without their feature gates ignores or refuses them.
csiDriver:
  # Schedule no pod with a volume to a node until the driver has reported how many it takes. It needs the gate
  # VolumeLimitScaling, and an autoscaler that knows the field: an older one may stop adding nodes.
  preventPodSchedulingIfMissing: false
  # How often the kubelet asks again how many volumes its node takes, as a new network port may use a slot: at least
  # 10, or 0 for never. It needs the gate MutableCSINodeAllocatableCount.
  nodeAllocatableUpdatePeriodSeconds: 0

# Where the controller gets its cloud.conf.
secret:
  # From a Secret in the release's namespace.
  enabled: false
  # Create that Secret from data.
  create: false
  # The Secret's name. Empty: cloud-config.
  name: ""
  # The key of the Secret, or the file of the host.
  filename: cloud.conf
  # The files of the Secret that secret.create creates, by name.
  data: {}
  # With enabled=false: from a folder of the host. With both false the file reaches the pods in another way, for
  # instance by an injector.
  hostMount: true
  # That folder. Empty: the one that the installed release uses, else /etc/config.
  hostPath: ""
  # The path of the file in the pods, if a volume of your own or an injector brings it. Empty: filename in /etc/config.
  path: ""

# A token of the controller's ServiceAccount, to log in with: docs/how-to/log-in-without-a-secret.md.
serviceAccountToken:
  # The audience that Keystone expects. With it the token is at /var/run/secrets/openstack/token. Empty: no token.
  audience: ""
# For a control plane in a management cluster, with one release in each cluster:
# docs/how-to/run-in-a-management-cluster.md.
hosted:
  # Which of the two this is: management gets the controller, workload its rights, the node service and the classes.
  # Empty: one cluster has all.
  cluster: ""
  # In the management cluster: the Secret with a kubeconfig for the workload cluster.
  kubeconfigSecret: ""
  # Its key. The default is that of Cluster API.
  kubeconfigKey: value

# StorageClasses. Kubernetes does not allow a change of their parameters and binding mode.
storageClass:
  # Create the classes csi-cinder-sc-delete and csi-cinder-sc-retain. They create a volume immediately, before a Pod
  # that uses it is scheduled.
  enabled: true
  # csi-cinder-sc-delete: a volume is deleted with its claim.
  delete:
    # Use it for claims that name no class.
    isDefault: false
    # Allow claims to grow.
    allowVolumeExpansion: true
  # csi-cinder-sc-retain: a volume stays when its claim is deleted.
  retain:
    # Use it for claims that name no class.
    isDefault: false
    # Allow claims to grow.
    allowVolumeExpansion: true
  # Manifests of your own StorageClasses and VolumeSnapshotClasses. They are created with enabled=false, too.
  custom: ""

# The driver and its Kubernetes CSI sidecars.
csi:
  # The driver.
  plugin:
    # Its image. A published chart names its own; with the chart in the source tree, push one and name it.
    image:
      # The name in your registry.
      repository: registry.example.org/underlay/cinder-csi-plugin
      # The version. Empty: appVersion of the chart.
      tag:
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
      # Refuse an image that is only an example name or is one of kubernetes/cloud-provider-openstack. Off: the pods run
      # exactly what repository and tag name.
      check: true
    # More arguments: a list, or a string with one list item per line, which may contain templates. For the controller
    # and the nodes.
    extraArgs:
    # More environment variables.
    extraEnv: []
    # Requests and limits. Empty: 20m CPU and 64Mi to 256Mi for the controller, 10m and 32Mi on nodes without a limit:
    # the check of a large filesystem runs there.
    resources: {}
    # More volumes of all pods.
    volumes:
      - name: cacert
        hostPath:
          path: /etc/cacert
    # The volume mounts of the driver. cloud-config is the volume that secret describes. Nodes get neither that nor
    # cacert.
    volumeMounts:
      - name: cacert
        mountPath: /etc/cacert
        readOnly: true
      - name: cloud-config
        mountPath: /etc/config
        readOnly: true
    # The controller serves /metrics and /healthz over plain HTTP, at port 9808.
    httpEndpoint:
      # Use another port.
      enabled: false
      # That port.
      port: 8080
    # A PodMonitor for the Prometheus operator.
    podMonitor:
      # Create it.
      enabled: false
      # Its labels, by which Prometheus finds it.
      additionalLabels: {}
    # Alerts about volumes, for the Prometheus operator.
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
    # The controller.
    controllerPlugin:
      # The number of replicas. One is active, the others are on standby.
      replicas: 2
      # How pods are replaced.
      strategy:
        # RollingUpdate or Recreate.
        type: RollingUpdate
        # Limits of a RollingUpdate.
        rollingUpdate:
          # How many pods may be missing.
          maxUnavailable: 1
          # How many additional pods there may be.
          maxSurge: 0
      # Keeps a controller running while nodes are drained.
      podDisruptionBudget:
        # Create it. Turn it off if you have one of your own for these pods: with two of them Kubernetes evicts
        # no pod.
        enabled: true
      # The security context of the pods. Empty: an unprivileged user, or root if cloud.conf comes from the
      # host.
      podSecurityContext: {}
      # The security context of each container. Empty: a read-only filesystem and no capabilities.
      securityContext: {}
      # Annotations of the pods.
      podAnnotations: {}
      # Labels of the pods.
      podLabels: {}
      # The affinity of the pods. Empty: spread across nodes where possible.
      affinity: {}
      # Labels that their nodes must have, in addition to kubernetes.io/os: linux.
      nodeSelector: {}
      # Taints that the pods tolerate.
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
      # Entries for their /etc/hosts.
      hostAliases: []
      # More arguments: a list, or a string with one list item per line, which may contain templates. For the
      # controller.
      extraArgs:
    # The node service, on every node. It needs no credentials.
    nodePlugin:
      # The folder of the kubelet.
      kubeletDir: /var/lib/kubelet
      # The sections [BlockStorage] and [Metadata] of a cloud.conf, as text. Empty: those of the controller's
      # cloud.conf. helm template and Argo CD cannot read an existing Secret; nodes then mount it.
      cloudConfig: ""
      # Without cloudConfig: read the controller's cloud.conf itself, with its credentials, from the same source.
      sharedCloudConfig: false
      # The DNS policy of the pods.
      dnsPolicy: Default
      # The security context of the pods.
      podSecurityContext: {}
      # Has no effect. The node service mounts filesystems, so it is privileged.
      securityContext: {}
      # Annotations of the pods.
      podAnnotations: {}
      # Labels of the pods.
      podLabels: {}
      # The affinity of the pods.
      affinity: {}
      # Labels that their nodes must have, in addition to kubernetes.io/os: linux.
      nodeSelector: {}
      # Taints that the pods tolerate.
      tolerations:
        - operator: Exists
      # Entries for their /etc/hosts.
      hostAliases: []
      # More arguments: a list, or a string with one list item per line, which may contain templates. For the nodes.
      extraArgs:
  # The sidecar that creates a volume for each claim.
  provisioner:
    # Its image.
    image:
      # The name.
      repository: registry.k8s.io/sig-storage/csi-provisioner
      # The version.
      tag: v6.3.0
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Empty: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # More arguments: a list, or a string with one list item per line, which may contain templates.
    extraArgs:
    # More environment variables.
    extraEnv: []
    # Tie volumes to the zones of nodes.
    topology: true
  # The sidecar that attaches volumes to the nodes of their Pods.
  attacher:
    # Its image.
    image:
      # The name.
      repository: registry.k8s.io/sig-storage/csi-attacher
      # The version.
      tag: v4.13.0
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Empty: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # More arguments: a list, or a string with one list item per line, which may contain templates.
    extraArgs:
    # More environment variables.
    extraEnv: []
  # The sidecar that grows volumes, and changes their VolumeAttributesClass.
  resizer:
    # Its image.
    image:
      # The name.
      repository: registry.k8s.io/sig-storage/csi-resizer
      # The version.
      tag: v2.3.0
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Empty: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # More arguments: a list, or a string with one list item per line, which may contain templates.
    extraArgs:
    # More environment variables.
    extraEnv: []
    # More rules for its ClusterRole, for instance to read Secrets.
    extraRbac:
  # The sidecar that creates snapshots. It needs the CRDs and the controller of external-snapshotter.
  snapshotter:
    # Its image.
    image:
      # The name.
      repository: registry.k8s.io/sig-storage/csi-snapshotter
      # The version.
      tag: v8.7.0
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Empty: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # More arguments: a list, or a string with one list item per line, which may contain templates.
    extraArgs:
    # More environment variables.
    extraEnv: []
    # Run it. Turn it off if the cluster has no such CRDs.
    enabled: true
    # More rules for its ClusterRole, for instance to read Secrets.
    extraRbac:
  # The liveness probe of the driver. It answers the kubelet itself, without a sidecar.
  livenessprobe:
    # After how many failures the driver is restarted.
    failureThreshold: 5
    # The delay before the first probe.
    initialDelaySeconds: 10
    # How long an answer may take.
    timeoutSeconds: 10
    # How often it is probed.
    periodSeconds: 10
    # Has no effect.
    image: {}
    # Has no effect.
    resources: {}
    # Has no effect.
    extraArgs:
    # Has no effect.
    extraEnv: []
  # Has no effect. The node service registers itself with the kubelet.
  nodeDriverRegistrar: {}
