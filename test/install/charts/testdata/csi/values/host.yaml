# Rancher: cloud.conf lies on the hosts, under another name. The kubelet of k0s. Values as text, as Terraform sends them.
secret: {filename: cloud-config}
storageClass: {delete: {isDefault: "true"}}
pvcAnnotations: "true"
csi:
  provisioner: {topology: "false"}
  plugin:
    extraEnv:
      - {name: HTTPS_PROXY, value: "http://proxy.example.org:3128"}
      - {name: CLUSTER_NAME, value: of-the-environment}
    controllerPlugin: {replicas: "1", strategy: {rollingUpdate: {maxUnavailable: 0}}}
    nodePlugin: {kubeletDir: /var/lib/k0s/kubelet/}
