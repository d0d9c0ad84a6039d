image: {repository: registry.k8s.io/provider-os/openstack-cloud-controller-manager, tag: ""}
commonAnnotations: {}
imagePullSecrets: []
extraInitContainers: []
extraEnv: []
resources: {}
livenessProbe: {}
readinessProbe: {}
dnsPolicy: ClusterFirst
nodeSelector: {node-role.kubernetes.io/control-plane: ""}
tolerations:
  - {key: node.cloudprovider.kubernetes.io/uninitialized, value: "true", effect: NoSchedule}
  - {key: node-role.kubernetes.io/control-plane, effect: NoSchedule}
podAnnotations: {}
podLabels: {}
podSecurityContext: {runAsUser: 1001}
securityContext: {}
enabledControllers: [cloud-node, cloud-node-lifecycle, route, service]
controllerExtraArgs: {}
serviceMonitor: {}
secret: {enabled: true, create: true, name: cloud-config}
logVerbosityLevel: 2
cloudConfig: {global: null, networking: null, loadBalancer: null, blockStorage: null, metadata: null, route: null}
priorityClassName: null
extraVolumes:
  - {name: flexvolume-dir, hostPath: {path: /usr/libexec/kubernetes/kubelet-plugins/volume/exec}}
  - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki}}
extraVolumeMounts:
  - {name: flexvolume-dir, mountPath: /usr/libexec/kubernetes/kubelet-plugins/volume/exec, readOnly: true}
  - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
cluster: {name: kubernetes}
clusterRoleName: system:cloud-controller-manager
serviceAccountName: cloud-controller-manager
common: {exampleValue: common-chart, global: {}}
