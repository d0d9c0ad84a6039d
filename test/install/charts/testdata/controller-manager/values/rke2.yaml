# A HelmChart of RKE2, with the Secret in a manifest beside it.
image:
  repository: registry.k8s.io/provider-os/openstack-cloud-controller-manager
  tag: v1.33.0
logVerbosityLevel: 2
nodeSelector:
  node-role.kubernetes.io/control-plane: "true"
resources:
  requests: {cpu: 25m, memory: 64Mi}
  limits: {memory: 64Mi}
secret:
  enabled: true
  create: false
  name: rke2-cloud-config
cloudConfig:
  secretName: rke2-cloud-config
controllerExtraArgs: |-
  - --use-service-account-credentials=false
  - --cluster-name={{ .Values.cluster.name }}-of-{{ .Release.Namespace }}
cluster:
  name: blue
