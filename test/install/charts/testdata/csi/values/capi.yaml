# An addon of Cluster API: mirrored images, the Secret of the controller manager at two places.
clusterID: team-a-production
csi:
  provisioner: {image: {repository: mirror.example.org/k8s/sig-storage/csi-provisioner, tag: v5.3.0}}
  plugin:
    image: {repository: mirror.example.org/docker.io/k8scloudprovider/cinder-csi-plugin, tag: v1.27.1}
    volumes:
      - {name: cacert, emptyDir: {}}
    volumeMounts:
      - {name: cloud-config, mountPath: /etc/config, readOnly: true}
      - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
  snapshotController:
    image: {repository: mirror.example.org/k8s/sig-storage/snapshot-controller}
secret: {enabled: true, create: false, name: cloud-config}
storageClass: {enabled: false}
