# The names of all values of the chart openstack-cloud-controller-manager of kubernetes/cloud-provider-openstack at commit 8e2fa0012, including those
# that only its templates and comments have. The examples are this project's.
#
# Each item is rendered once, with all its values. A value adds a text to the objects, removes one, causes a note, or is refused.
- nameOverride: {value: x-nameoverride, adds: x-nameoverride}
  commonAnnotations: {value: {x-commonannotations: a}, adds: x-commonannotations}
  imagePullSecrets: {value: [{name: x-imagepullsecrets}], adds: x-imagepullsecrets}
  image.repository: {value: x-image-repository, adds: x-image-repository}
  image.tag: {value: x-image-tag, adds: x-image-tag}
  extraInitContainers: {value: [{name: x-extrainitcontainers, image: a}], adds: x-extrainitcontainers}
  extraEnv: {value: [{name: x-extraenv, value: a}], adds: x-extraenv}
  resources: {value: {requests: {cpu: 701m}}, adds: 701m}
  livenessProbe: {value: {exec: {command: [x-livenessprobe]}}, adds: x-livenessprobe}
  readinessProbe: {value: {exec: {command: [x-readinessprobe]}}, adds: x-readinessprobe}
  hostNetwork: {value: false, removes: "hostNetwork: true"}
  dnsPolicy: {value: None, adds: "dnsPolicy: None"}
  nodeSelector: {value: {x-nodeselector: a}, adds: x-nodeselector}
  tolerations: {value: [{key: x-tolerations, operator: Exists}], adds: x-tolerations}
  podAnnotations: {value: {x-podannotations: a}, adds: x-podannotations}
  podLabels: {value: {x-podlabels: a}, adds: x-podlabels}
  podSecurityContext: {value: {seLinuxOptions: {type: x-podsecuritycontext}}, adds: x-podsecuritycontext}
  securityContext: {value: {seLinuxOptions: {type: x-securitycontext}}, adds: x-securitycontext}
  enabledControllers: {value: [x-enabledcontrollers], adds: x-enabledcontrollers}
  controllerExtraArgs: {value: "- --x-controllerextraargs", adds: x-controllerextraargs}
  serviceMonitor.enabled: {value: true, adds: "kind: ServiceMonitor"}
  serviceMonitor.additionalLabels: {value: {x-servicemonitor-additionallabels: a}, adds: x-servicemonitor-additionallabels}
  secret.name: {value: x-secret-name, adds: x-secret-name}
  logVerbosityLevel: {value: 7, adds: --v=7}
  hostAliases: {value: [{ip: 192.0.2.1, hostnames: [x-hostaliases]}], adds: x-hostaliases}
  priorityClassName: {value: x-priorityclassname, adds: x-priorityclassname}
  extraVolumes: {value: [{name: own, hostPath: {path: /x-extravolumes}}], adds: x-extravolumes}
  extraVolumeMounts: {value: [{name: own, mountPath: /x-extravolumemounts}], adds: x-extravolumemounts}
  cluster.name: {value: x-cluster-name, adds: x-cluster-name}
  clusterRoleName: {value: x-clusterrolename, adds: x-clusterrolename}
  serviceAccountName: {value: x-serviceaccountname, adds: x-serviceaccountname}
  cloudConfig.global: {value: {region: a}, adds: 'region = "a"'}
  cloudConfig.networking: {value: {public-network-name: a}, adds: 'public-network-name = "a"'}
  cloudConfig.loadBalancer: {value: {lb-provider: a}, adds: 'lb-provider = "a"'}
  cloudConfig.blockStorage: {value: {bs-version: a}, adds: 'bs-version = "a"'}
  cloudConfig.metadata: {value: {search-order: a}, adds: 'search-order = "a"'}
  cloudConfig.route: {value: {router-id: a}, adds: 'router-id = "a"'}
- cloudConfigContents: {value: "[Global]\nregion=x-cloudconfigcontents", adds: x-cloudconfigcontents}
- secret.enabled: {value: false, removes: cloud-config-volume}
- secret.create: {value: false, removes: "kind: Secret"}
