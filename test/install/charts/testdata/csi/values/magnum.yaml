# Magnum: a certificate of the host below /etc/kubernetes, and cloud.conf in a folder beside it.
clusterID: 5f1c
csi:
  plugin:
    volumes:
      - {name: cacert, hostPath: {path: /etc/kubernetes/ca-bundle.crt, type: File}}
    volumeMounts:
      - {name: cacert, mountPath: /etc/kubernetes/certs/ca-bundle.crt, readOnly: true}
      - {name: cloud-config, mountPath: /etc/kubernetes/config/, readOnly: true}
secret: {enabled: true, create: false, filename: config/cloud.conf, name: magnum-cloud-config}
