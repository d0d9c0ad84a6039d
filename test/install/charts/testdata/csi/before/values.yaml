# A part of that chart's values, as --reuse-values finds them.
clusterID: kubernetes
timeout: 3m
logVerbosityLevel: 2
priorityClassName: ""
csi:
  attacher:
    image: {repository: registry.k8s.io/sig-storage/csi-attacher, tag: v4.10.0, pullPolicy: IfNotPresent}
    extraArgs: {}
  plugin:
    image: {repository: registry.k8s.io/provider-os/cinder-csi-plugin, tag: null, pullPolicy: IfNotPresent}
    volumes:
      - {name: cacert, hostPath: {path: /etc/cacert}}
    volumeMounts:
      - {name: cacert, mountPath: /etc/cacert, readOnly: true}
      - {name: cloud-config, mountPath: /etc/config, readOnly: true}
    controllerPlugin: {replicas: 1, strategy: {type: RollingUpdate, rollingUpdate: {maxUnavailable: 0, maxSurge: 1}}}
    nodePlugin: {kubeletDir: /var/lib/kubelet}
secret: {enabled: false, hostMount: true, create: false, filename: cloud.conf}
storageClass: {enabled: true, delete: {isDefault: false}, retain: {isDefault: false}}
nameOverride: ""
