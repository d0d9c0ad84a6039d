# The names of all values of the chart openstack-cinder-csi of kubernetes/cloud-provider-openstack at commit 8e2fa0012, including those
# that only its templates and comments have. The examples are this project's.
#
# Each item is rendered once, with all its values. A value adds a text to the objects, removes one, causes a note, or is refused.
- nameOverride: {value: x-nameoverride, adds: x-nameoverride}
  clusterID: {value: x-clusterid, adds: x-clusterid}
  extraLabels: {value: {x-extralabels: a}, adds: x-extralabels}
  commonAnnotations: {value: {x-commonannotations: a}, adds: x-commonannotations}
  imagePullSecrets: {value: [{name: x-imagepullsecrets}], adds: x-imagepullsecrets}
  timeout: {value: 7m, adds: --timeout=7m}
  logVerbosityLevel: {value: 7, adds: v=7}
  pvcAnnotations: {value: true, adds: "- --pvc-annotations"}
  fullnameOverride: {value: a, note: fullnameOverride has no effect}
  serviceAccount.create: {value: true, note: serviceAccount is not a value}
  serviceAccount.name: {value: a, note: serviceAccount is not a value}
  secret.enabled: {value: true, adds: "secretName:"}
  secret.create: {value: true, adds: "kind: Secret"}
  secret.name: {value: x-secret-name, adds: x-secret-name}
  secret.filename: {value: x-secret-filename, adds: x-secret-filename}
  secret.data: {value: {x-secret-filename: a, x-secret-data: b}, adds: x-secret-data}
  storageClass.delete.parameters: {value: {type: x-storageclass-delete-parameters}, adds: x-storageclass-delete-parameters}
  storageClass.retain.parameters: {value: {type: x-storageclass-retain-parameters}, adds: x-storageclass-retain-parameters}
  storageClass.delete.isDefault: {value: true, adds: is-default-class}
  storageClass.delete.allowVolumeExpansion: {value: false, adds: "allowVolumeExpansion: false"}
  storageClass.custom: {value: "{apiVersion: storage.k8s.io/v1, kind: StorageClass, metadata: {name: x-storageclass-custom}, provisioner: a}", adds: x-storageclass-custom}
  csi.attacher.image.repository: {value: x-attacher-image-repository, adds: x-attacher-image-repository}
  csi.attacher.image.tag: {value: x-attacher-image-tag, adds: x-attacher-image-tag}
  csi.attacher.resources: {value: {requests: {cpu: 701m}}, adds: 701m}
  csi.attacher.extraArgs: {value: "- --x-attacher-extraargs", adds: x-attacher-extraargs}
  csi.attacher.extraEnv: {value: [{name: x-attacher-extraenv, value: a}], adds: x-attacher-extraenv}
  csi.provisioner.image.repository: {value: x-provisioner-image-repository, adds: x-provisioner-image-repository}
  csi.provisioner.image.tag: {value: x-provisioner-image-tag, adds: x-provisioner-image-tag}
  csi.provisioner.resources: {value: {requests: {cpu: 702m}}, adds: 702m}
  csi.provisioner.extraArgs: {value: "- --x-provisioner-extraargs", adds: x-provisioner-extraargs}
  csi.provisioner.extraEnv: {value: [{name: x-provisioner-extraenv, value: a}], adds: x-provisioner-extraenv}
  csi.snapshotter.image.repository: {value: x-snapshotter-image-repository, adds: x-snapshotter-image-repository}
  csi.snapshotter.image.tag: {value: x-snapshotter-image-tag, adds: x-snapshotter-image-tag}
  csi.snapshotter.resources: {value: {requests: {cpu: 703m}}, adds: 703m}
  csi.snapshotter.extraArgs: {value: "- --x-snapshotter-extraargs", adds: x-snapshotter-extraargs}
  csi.snapshotter.extraEnv: {value: [{name: x-snapshotter-extraenv, value: a}], adds: x-snapshotter-extraenv}
  csi.resizer.image.repository: {value: x-resizer-image-repository, adds: x-resizer-image-repository}
  csi.resizer.image.tag: {value: x-resizer-image-tag, adds: x-resizer-image-tag}
  csi.resizer.resources: {value: {requests: {cpu: 704m}}, adds: 704m}
  csi.resizer.extraArgs: {value: "- --x-resizer-extraargs", adds: x-resizer-extraargs}
  csi.resizer.extraEnv: {value: [{name: x-resizer-extraenv, value: a}], adds: x-resizer-extraenv}
  csi.plugin.image.repository: {value: x-plugin-image-repository, adds: x-plugin-image-repository}
  csi.plugin.image.tag: {value: x-plugin-image-tag, adds: x-plugin-image-tag}
  csi.plugin.resources: {value: {requests: {cpu: 705m}}, adds: 705m}
  csi.plugin.extraArgs: {value: "- --x-plugin-extraargs", adds: x-plugin-extraargs}
  csi.plugin.extraEnv: {value: [{name: x-plugin-extraenv, value: a}], adds: x-plugin-extraenv}
  csi.snapshotter.extraRbac: {value: [{apiGroups: [""], resources: [x-snapshotter-extrarbac], verbs: [get]}], adds: x-snapshotter-extrarbac}
  csi.resizer.extraRbac: {value: [{apiGroups: [""], resources: [x-resizer-extrarbac], verbs: [get]}], adds: x-resizer-extrarbac}
  csi.provisioner.topology: {value: false, adds: --with-topology=false}
  csi.livenessprobe.failureThreshold: {value: 71, adds: "failureThreshold: 71"}
  csi.livenessprobe.initialDelaySeconds: {value: 72, adds: "initialDelaySeconds: 72"}
  csi.livenessprobe.timeoutSeconds: {value: 73, adds: "timeoutSeconds: 73"}
  csi.livenessprobe.periodSeconds: {value: 74, adds: "periodSeconds: 74"}
  csi.plugin.volumes: {value: [{name: own, hostPath: {path: /x-plugin-volumes}}], adds: x-plugin-volumes}
  csi.plugin.volumeMounts: {value: [{name: own, mountPath: /x-plugin-volumemounts}], adds: x-plugin-volumemounts}
  csi.plugin.httpEndpoint.enabled: {value: true, adds: --http-endpoint=:7070}
  csi.plugin.httpEndpoint.port: {value: 7070, adds: "containerPort: 7070"}
  csi.plugin.podMonitor.enabled: {value: true, adds: "kind: PodMonitor"}
  csi.plugin.podMonitor.additionalLabels: {value: {x-plugin-podmonitor-additionallabels: a}, adds: x-plugin-podmonitor-additionallabels}
  csi.plugin.controllerPlugin.priorityClassName: {value: x-controller-priorityclassname, adds: x-controller-priorityclassname}
  csi.plugin.controllerPlugin.podAnnotations: {value: {x-controller-podannotations: a}, adds: x-controller-podannotations}
  csi.plugin.controllerPlugin.podLabels: {value: {x-controller-podlabels: a}, adds: x-controller-podlabels}
  csi.plugin.controllerPlugin.podSecurityContext: {value: {seLinuxOptions: {type: x-controller-podsecuritycontext}}, adds: x-controller-podsecuritycontext}
  csi.plugin.controllerPlugin.affinity: {value: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: x-controller-affinity, operator: Exists}]}]}}}, adds: x-controller-affinity}
  csi.plugin.controllerPlugin.nodeSelector: {value: {x-controller-nodeselector: a}, adds: x-controller-nodeselector}
  csi.plugin.controllerPlugin.tolerations: {value: [{key: x-controller-tolerations, operator: Exists}], adds: x-controller-tolerations}
  csi.plugin.controllerPlugin.extraArgs: {value: "- --x-controller-extraargs", adds: x-controller-extraargs}
  csi.plugin.controllerPlugin.hostAliases: {value: [{ip: 192.0.2.1, hostnames: [x-controller-hostaliases]}], adds: x-controller-hostaliases}
  csi.plugin.nodePlugin.priorityClassName: {value: x-node-priorityclassname, adds: x-node-priorityclassname}
  csi.plugin.nodePlugin.podAnnotations: {value: {x-node-podannotations: a}, adds: x-node-podannotations}
  csi.plugin.nodePlugin.podLabels: {value: {x-node-podlabels: a}, adds: x-node-podlabels}
  csi.plugin.nodePlugin.podSecurityContext: {value: {seLinuxOptions: {type: x-node-podsecuritycontext}}, adds: x-node-podsecuritycontext}
  csi.plugin.nodePlugin.affinity: {value: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: x-node-affinity, operator: Exists}]}]}}}, adds: x-node-affinity}
  csi.plugin.nodePlugin.nodeSelector: {value: {x-node-nodeselector: a}, adds: x-node-nodeselector}
  csi.plugin.nodePlugin.tolerations: {value: [{key: x-node-tolerations, operator: Exists}], adds: x-node-tolerations}
  csi.plugin.nodePlugin.extraArgs: {value: "- --x-node-extraargs", adds: x-node-extraargs}
  csi.plugin.nodePlugin.hostAliases: {value: [{ip: 192.0.2.1, hostnames: [x-node-hostaliases]}], adds: x-node-hostaliases}
  csi.plugin.controllerPlugin.securityContext: {value: {seLinuxOptions: {type: x-controller-securitycontext}}, adds: x-controller-securitycontext}
  csi.plugin.controllerPlugin.replicas: {value: 7, adds: "replicas: 7"}
  csi.plugin.controllerPlugin.strategy.rollingUpdate.maxUnavailable: {value: 7, adds: "maxUnavailable: 7"}
  csi.plugin.controllerPlugin.strategy.rollingUpdate.maxSurge: {value: 7, adds: "maxSurge: 7"}
  csi.plugin.nodePlugin.dnsPolicy: {value: ClusterFirstWithHostNet, adds: ClusterFirstWithHostNet}
  csi.plugin.nodePlugin.kubeletDir: {value: /x-node-kubeletdir, adds: x-node-kubeletdir}
  csi.plugin.nodePlugin.securityContext: {value: {runAsUser: 1}, note: nodePlugin.securityContext has no effect}
  csi.osbrickSidecar.image.repository: {value: a, note: csi.osbrickSidecar.image is not a value}
  csi.osbrickSidecar.image.tag: {value: a, note: csi.osbrickSidecar.image is not a value}
  csi.osbrickSidecar.image.pullPolicy: {value: Always, note: csi.osbrickSidecar.image is not a value}
  csi.osbrickSidecar.resources: {value: {requests: {cpu: 1}}, note: csi.osbrickSidecar.resources is not a value}
  csi.osbrickSidecar.cephSecret.name: {value: a, note: csi.osbrickSidecar.cephSecret is not a value}
  csi.attacher.image.pullPolicy: {value: Always, adds: "imagePullPolicy: Always"}
  csi.provisioner.image.pullPolicy: {value: Never, adds: "imagePullPolicy: Never"}
  csi.nodeDriverRegistrar.image.repository: {value: a, note: csi.nodeDriverRegistrar has no effect}
  csi.nodeDriverRegistrar.image.tag: {value: a, note: csi.nodeDriverRegistrar has no effect}
  csi.nodeDriverRegistrar.image.pullPolicy: {value: Always, note: csi.nodeDriverRegistrar has no effect}
  csi.nodeDriverRegistrar.resources: {value: {requests: {cpu: 1}}, note: csi.nodeDriverRegistrar has no effect}
  csi.nodeDriverRegistrar.extraArgs: {value: "- --a", note: csi.nodeDriverRegistrar has no effect}
  csi.nodeDriverRegistrar.extraEnv: {value: [{name: A}], note: csi.nodeDriverRegistrar has no effect}
- csi.snapshotter.image.pullPolicy: {value: Always, adds: "imagePullPolicy: Always"}
  csi.resizer.image.pullPolicy: {value: Never, adds: "imagePullPolicy: Never"}
  storageClass.retain.isDefault: {value: true, adds: is-default-class}
  storageClass.retain.allowVolumeExpansion: {value: false, adds: "allowVolumeExpansion: false"}
  secret.hostMount: {value: false, removes: "name: cloud-config"}
  csi.plugin.controllerPlugin.strategy.type: {value: Recreate, adds: "type: Recreate"}
  csi.livenessprobe.image.repository: {value: a, note: csi.livenessprobe only sets the probe timings}
  csi.livenessprobe.image.tag: {value: a, note: csi.livenessprobe only sets the probe timings}
  csi.livenessprobe.image.pullPolicy: {value: Always, note: csi.livenessprobe only sets the probe timings}
- csi.plugin.image.pullPolicy: {value: Always, adds: "imagePullPolicy: Always"}
  storageClass.enabled: {value: false, removes: csi-cinder-sc-}
  csi.snapshotter.enabled: {value: false, removes: csi-snapshotter}
  csi.livenessprobe.resources: {value: {requests: {cpu: 1}}, note: csi.livenessprobe only sets the probe timings}
- csi.livenessprobe.extraArgs: {value: "- --a", note: csi.livenessprobe only sets the probe timings}
- csi.livenessprobe.extraEnv: {value: [{name: A}], note: csi.livenessprobe only sets the probe timings}
- csi.osbrickSidecar.enabled: {value: true, refusal: underlay migrate --only ccm}
