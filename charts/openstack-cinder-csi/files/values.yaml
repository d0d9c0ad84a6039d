# Values of the chart openstack-cinder-csi. values.schema.json and README.md say the same.

# The prefix of the workloads' names, instead of openstack-cinder-csi. It is part of their selectors, so an installed
# release has to keep it.
nameOverride: ""
# Has no effect.
fullnameOverride: ""
# The cluster name to record in volume metadata. Use the same name as the cloud controller manager.
clusterID: kubernetes
# How long the sidecars wait for a response from the driver.
timeout: 3m
# The log level of all containers.
logVerbosityLevel: 2
# Apply the affinity and anti-affinity annotations of PVCs.
pvcAnnotations: false
# The priority class of both workloads, unless they have their own. Default: system-cluster-critical for the controller,
# system-node-critical on nodes.
priorityClassName: ""
# Secrets for the registries of all images.
imagePullSecrets: []
# Labels of the workloads and their pods.
extraLabels: {}
# Annotations of the workloads, their pods and the PodMonitor.
commonAnnotations: {}
# More rules for the ClusterRoles: a list for each of attacher, provisioner, resizer, snapshotter and nodeplugin.
extraRules: {}
# When you upgrade from another chart, copy unset values from the installed pods and preserve them in later upgrades.
keepInstalled: true

# Newer fields of the CSIDriver object. An API server without their feature gates ignores or refuses them.
csiDriver:
  # Do not schedule pods with volumes until the node reports its attach limit. Requires the VolumeLimitScaling feature
  # gate. Older autoscalers may stop adding nodes.
  preventPodSchedulingIfMissing: false
  # How often the kubelet refreshes the attach limit, which new network ports can reduce. Use at least 10, or 0 to
  # disable. Requires the MutableCSINodeAllocatableCount feature gate.
  nodeAllocatableUpdatePeriodSeconds: 0

# Where the controller gets its cloud.conf.
secret:
  # Read cloud.conf from a Secret in the release's namespace.
  enabled: false
  # Create the Secret from secret.data.
  create: false
  # The Secret's name. Default: cloud-config.
  name: ""
  # The key of the Secret, or the file of the host.
  filename: cloud.conf
  # The files of the Secret that secret.create creates, by name.
  data: {}
  # If enabled is false, read cloud.conf from the host. If both are false, provide the file yourself, for example with
  # an injector.
  hostMount: true
  # The directory on the host. Defaults to that of the installed release, or /etc/config.
  hostPath: ""
  # The path of cloud.conf if you provide it yourself. Defaults to filename in /etc/config.
  path: ""

# A token of the controller's ServiceAccount, to log in with: docs/how-to/authenticate-with-oidc.md.
serviceAccountToken:
  # The audience that Keystone expects. With it the token is at /var/run/secrets/openstack/token. Default: no token.
  audience: ""
# For a control plane in a management cluster, with one release in each cluster:
# docs/how-to/run-in-a-management-cluster.md.
hosted:
  # Set to management to install only the controller, or workload to install only RBAC, the node plugin and
  # StorageClasses. Empty installs everything.
  cluster: ""
  # In the management cluster: the Secret with a kubeconfig for the workload cluster.
  kubeconfigSecret: ""
  # The kubeconfig's key in the Secret. The default matches Cluster API.
  kubeconfigKey: value

# StorageClasses. Kubernetes does not allow a change of their parameters and binding mode.
storageClass:
  # Create the classes cinder and cinder-retain if they do not exist, regardless of enabled. They create a volume in the
  # zone of its first Pod. Helm never changes or deletes them.
  createCinder: false
  # Create the classes csi-cinder-sc-delete and csi-cinder-sc-retain. They create a volume immediately, before a Pod
  # that uses it is scheduled.
  enabled: true
  # The csi-cinder-sc-delete StorageClass, which deletes a volume with its PVC.
  delete:
    # Make this the default StorageClass.
    isDefault: false
    # Allow PVCs to be resized.
    allowVolumeExpansion: true
    # The parameters of the class, such as type and availability: docs/reference/volume-parameters.md.
    parameters: {}
  # The csi-cinder-sc-retain StorageClass, which keeps a volume when its PVC is deleted.
  retain:
    # Make this the default StorageClass.
    isDefault: false
    # Allow PVCs to be resized.
    allowVolumeExpansion: true
    # The parameters of the class, such as type and availability: docs/reference/volume-parameters.md.
    parameters: {}
  # Manifests of your own StorageClasses and VolumeSnapshotClasses. They are created with enabled=false, too, and
  # replace a class of the same name.
  custom: ""

# The driver and its Kubernetes CSI sidecars.
csi:
  # The driver.
  plugin:
    # The driver's image. Published charts set it; with the chart from the source tree, you must set it.
    image:
      # The image repository in your registry.
      repository: registry.example.org/underlay/cinder-csi-plugin
      # The image tag. Defaults to the chart's appVersion.
      tag:
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
      # Reject placeholder and upstream images. If false, repository and tag are used as given.
      check: true
    # Additional arguments for the controller and the node plugin, as a list or a templated string with one list item
    # per line.
    extraArgs:
    # Additional environment variables. Nodes get OS_* variables and those from Secrets only with sharedCloudConfig.
    extraEnv: []
    # Requests and limits. Default: 20m CPU and 64Mi to 256Mi for the controller, 10m and 32Mi on nodes without a
    # limit: the check of a large filesystem runs there.
    resources: {}
    # Additional volumes. Nodes get Secret, projected and CSI volumes only with sharedCloudConfig.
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
      # Use a custom port.
      enabled: false
      # The custom port.
      port: 8080
    # A PodMonitor for the Prometheus operator.
    podMonitor:
      # Whether to create this resource.
      enabled: false
      # Labels that Prometheus uses to select the monitor.
      additionalLabels: {}
    # Alerts about volumes, for the Prometheus operator.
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
          # The maximum number of unavailable pods.
          maxUnavailable: 1
          # The maximum number of additional pods.
          maxSurge: 0
      # Keeps a controller running while nodes are drained.
      podDisruptionBudget:
        # Create the PodDisruptionBudget. Disable this if you have your own, because two budgets block all evictions.
        enabled: true
      # The security context of the pods. Default: an unprivileged user, or root if cloud.conf comes from the host.
      podSecurityContext: {}
      # The security context of each container. It is merged into the default: a read-only filesystem and no
      # capabilities.
      securityContext: {}
      # Annotations of the pods.
      podAnnotations: {}
      # Labels of the pods.
      podLabels: {}
      # The priority class of the pods, or "" for none. Default: the top-level priorityClassName, or
      # system-cluster-critical.
      priorityClassName:
      # The affinity of the pods. Default: spread across nodes where possible.
      affinity: {}
      # The node selector, in addition to kubernetes.io/os: linux.
      nodeSelector: {}
      # Taints that the pods tolerate.
      tolerations:
        - key: node-role.kubernetes.io/control-plane
          effect: NoSchedule
      # Additional entries for /etc/hosts.
      hostAliases: []
      # Additional arguments for the controller, as a list or a templated string with one list item per line.
      extraArgs:
    # The node plugin, which runs on every node and needs no credentials.
    nodePlugin:
      # The kubelet's root directory.
      kubeletDir: /var/lib/kubelet
      # The sections [BlockStorage] and [Metadata] of a cloud.conf, as text. Nodes get only the settings that they use.
      # Default: those of the controller's cloud.conf, if the chart can read it. helm template and Argo CD cannot read
      # an existing Secret.
      cloudConfig: ""
      # If cloudConfig is empty, mount the controller's complete cloud.conf, including credentials.
      sharedCloudConfig: false
      # The DNS policy of the pods.
      dnsPolicy: Default
      # The security context of the pods.
      podSecurityContext: {}
      # Has no effect. The node plugin is always privileged because it mounts filesystems.
      securityContext: {}
      # Annotations of the pods.
      podAnnotations: {}
      # Labels of the pods.
      podLabels: {}
      # The priority class of the pods, or "" for none. Default: the top-level priorityClassName, or
      # system-node-critical.
      priorityClassName:
      # The affinity of the pods.
      affinity: {}
      # The node selector, in addition to kubernetes.io/os: linux.
      nodeSelector: {}
      # Taints that the pods tolerate.
      tolerations:
        - operator: Exists
      # Additional entries for /etc/hosts.
      hostAliases: []
      # Additional arguments for the node plugin, as a list or a templated string with one list item per line.
      extraArgs:
  # The sidecar that provisions a volume for each PVC.
  provisioner:
    # The container image.
    image:
      # The image repository.
      repository: registry.k8s.io/sig-storage/csi-provisioner
      # The image tag. Defaults to v6.4.1. Required if the repository is a mirror.
      tag:
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Default: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # Additional arguments, as a list or a templated string with one list item per line.
    extraArgs:
    # Additional environment variables.
    extraEnv: []
    # Restrict volumes to nodes in their availability zone. If false, the controller and the node plugin get
    # --with-topology=false. Default: true.
    topology:
  # The sidecar that attaches volumes to the nodes of their Pods.
  attacher:
    # The container image.
    image:
      # The image repository.
      repository: registry.k8s.io/sig-storage/csi-attacher
      # The image tag. Defaults to v4.13.1. Required if the repository is a mirror.
      tag:
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Default: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # Additional arguments, as a list or a templated string with one list item per line.
    extraArgs:
    # Additional environment variables.
    extraEnv: []
  # The sidecar that resizes volumes and applies VolumeAttributesClasses.
  resizer:
    # The container image.
    image:
      # The image repository.
      repository: registry.k8s.io/sig-storage/csi-resizer
      # The image tag. Defaults to v2.3.1. Required if the repository is a mirror.
      tag:
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Default: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # Additional arguments, as a list or a templated string with one list item per line.
    extraArgs:
    # Additional environment variables.
    extraEnv: []
    # Additional RBAC rules for the sidecar, for example to read Secrets.
    extraRbac:
  # The sidecar that creates snapshots. It needs the CRDs and the controller of external-snapshotter.
  snapshotter:
    # The container image.
    image:
      # The image repository.
      repository: registry.k8s.io/sig-storage/csi-snapshotter
      # The image tag. Defaults to v8.7.1. Required if the repository is a mirror.
      tag:
      # Always, IfNotPresent or Never.
      pullPolicy: IfNotPresent
    # Requests and limits. Default: 10m CPU, and 32Mi to 512Mi.
    resources: {}
    # Additional arguments, as a list or a templated string with one list item per line.
    extraArgs:
    # Additional environment variables.
    extraEnv: []
    # Run the sidecar. Disable this if the snapshot CRDs are not installed. Default: true.
    enabled:
    # Additional RBAC rules for the sidecar, for example to read Secrets.
    extraRbac:
  # The driver's liveness probe, which needs no sidecar.
  livenessprobe:
    # The number of failures before the driver is restarted.
    failureThreshold: 5
    # The delay before the first probe.
    initialDelaySeconds: 10
    # The probe timeout.
    timeoutSeconds: 10
    # The interval between probes.
    periodSeconds: 10
    # Has no effect.
    image: {}
    # Has no effect.
    resources: {}
    # Has no effect.
    extraArgs:
    # Has no effect.
    extraEnv: []
  # Has no effect. The node plugin registers itself with the kubelet.
  nodeDriverRegistrar: {}
  # The sidecar of upstream's direct attach mode, which Underlay does not support.
  osbrickSidecar:
    # Must be false.
    enabled: false
