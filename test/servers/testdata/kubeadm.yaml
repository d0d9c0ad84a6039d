# Appended to the example's kubeadm.yaml, which ends with its KubeletConfiguration. These are for emulated machines.
runtimeRequestTimeout: 10m
nodeLeaseDurationSeconds: 160
nodeStatusUpdateFrequency: 20s
localStorageCapacityIsolation: false
---
# node.sh writes the patches.
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
patches: {directory: /etc/kubernetes-patches}
timeouts: {kubernetesAPICall: 10m, controlPlaneComponentHealthCheck: 10m}
