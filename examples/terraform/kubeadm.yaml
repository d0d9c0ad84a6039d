# A template of servers.tf. cluster.sh replaces INSTALLED by the version of the image's kubeadm.
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
clusterName: ${name}
kubernetesVersion: INSTALLED
networking:
  podSubnet: ${pod_cidr}
apiServer:
  certSANs: ["${api}"]
controllerManager:
  extraArgs:
    - {name: cloud-provider, value: external}
    - {name: configure-cloud-routes, value: "false"}
---
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
mode: ${proxy_mode}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
# cloud-init enables the swap disk of a flavor at every boot. Pods still use no swap.
failSwapOn: false
