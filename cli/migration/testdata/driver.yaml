# The driver: its controller beside sidecars in a StatefulSet, its node service by flags alone. A Pod has a volume of it inline.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: csi-cinder-controllerplugin, namespace: storage}
spec:
  selector: {matchLabels: {app: controller}}
  template:
    metadata: {labels: {app: controller}}
    spec:
      containers:
        - {name: csi-attacher, image: "registry.example.org/csi-attacher:v4", args: [--csi-address=/csi/csi.sock]}
        - {name: driver, image: "registry.example.org/cinder-csi-plugin:v1", args: [/bin/cinder-csi-plugin, --endpoint=unix://csi/csi.sock, --cloud-config=/etc/config/cloud.conf, --nodeid=x]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: volumes, namespace: storage}
spec:
  selector: {matchLabels: {app: node}}
  template:
    metadata: {labels: {app: node}}
    spec:
      containers:
        - {name: registrar, image: "registry.example.org/registrar:v2", args: [--csi-address=/csi/csi.sock, --kubelet-registration-path=/var/lib/kubelet/plugins/cinder.csi.openstack.org/csi.sock]}
        - {name: driver, image: "registry.example.org/volumes:v1", args: [--endpoint=unix:///csi/csi.sock, --provide-controller-service=false]}
---
# The driver of shares is another.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: manila, namespace: storage}
spec:
  selector: {matchLabels: {app: manila}}
  template:
    metadata: {labels: {app: manila}}
    spec: {containers: [{name: driver, image: "registry.example.org/manila-csi-plugin:v1", args: [--endpoint=unix:///csi/csi.sock, --share-protocol-selector=NFS]}]}
---
apiVersion: v1
kind: Pod
metadata: {name: scratch, namespace: team}
spec:
  containers: [{name: c, image: none}]
  volumes: [{name: space, csi: {driver: cinder.csi.openstack.org}}]
