---
# Added to the example's kubeadm.yaml, for emulated machines. node.sh writes the patches.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
patches: {directory: /etc/kubernetes-patches}
timeouts: {kubernetesAPICall: 10m, controlPlaneComponentHealthCheck: 10m}
---
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
runtimeRequestTimeout: 10m
nodeLeaseDurationSeconds: 160
nodeStatusUpdateFrequency: 20s
localStorageCapacityIsolation: false
