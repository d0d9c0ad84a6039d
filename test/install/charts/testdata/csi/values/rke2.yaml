# RKE2 by Terraform: sections that end with nothing, an affinity that is required, no classes of the chart.
csi:
  provisioner:
    topology: "true"
    resources: {requests: {cpu: 20m, memory: 32M}}
  attacher:
    resources:
      requests: {cpu: 20m, memory: 32M}
      limits:
  livenessprobe:
    resources: {requests: {cpu: 10m, memory: 16M}, limits: {memory: 32M}}
  nodeDriverRegistrar:
    resources: {requests: {cpu: 10m, memory: 16M}, limits: {memory: 32M}}
  plugin:
    nodePlugin:
      tolerations: []
    controllerPlugin:
      replicas: 3
      nodeSelector: {node-role.kubernetes.io/control-plane: "true"}
      tolerations:
        - {key: CriticalAddonsOnly, operator: Exists, effect: NoExecute}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: {matchLabels: {app: openstack-cinder-csi, component: controllerplugin}}
    resources: {requests: {cpu: 25m, memory: 128Mi}, limits: {memory: 256Mi}}
secret:
  enabled: true
  create: true
  name: cinder-csi-cloud-config
  data:
    cloud.conf: |-
      [Global]
      auth-url = https://keystone.example.org:5000/v3
      application-credential-id = 1
      application-credential-secret = hidden
      [BlockStorage]
      ignore-volume-az = true
      node-volume-attach-limit = 20
storageClass:
  enabled: false
  custom: |

    ---
    apiVersion: storage.k8s.io/v1
    kind: StorageClass
    metadata:
      name: cinder-ssd
      annotations: {storageclass.kubernetes.io/is-default-class: "true"}
    provisioner: cinder.csi.openstack.org
    volumeBindingMode: WaitForFirstConsumer
    allowVolumeExpansion: true
    parameters: {type: ssd, availability: nova}
