# Nothing but the flags says what it is: an image with an entrypoint, mirrored and renamed.
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: cloud, namespace: platform, annotations: {meta.helm.sh/release-name: cloud, meta.helm.sh/release-namespace: platform}}
spec:
  selector: {matchLabels: {app: cloud}}
  template:
    metadata: {labels: {app: cloud}}
    spec:
      containers:
        - {name: proxy, image: registry.example.org/proxy:1, args: [--upstream=x]}
        - name: cloud
          image: registry.example.org/infra/cloud:7
          args: [--cloud-provider=openstack, --cloud-config, /conf/openstack.ini, --cluster-name=red]
          volumeMounts: [{name: conf, mountPath: /conf/openstack.ini, subPath: ini}]
      volumes: [{name: conf, secret: {secretName: openstack}}]
---
apiVersion: v1
kind: Secret
metadata: {name: openstack, namespace: platform}
data: {ini: W0dsb2JhbF0K}
