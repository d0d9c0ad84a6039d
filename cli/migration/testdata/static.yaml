# Static Pods, as the API shows them: one of each node, one workload.
apiVersion: v1
kind: Pod
metadata: {name: openstack-cloud-controller-manager-cp-1, namespace: kube-system, annotations: {kubernetes.io/config.mirror: a}}
spec:
  nodeName: cp-1
  containers: [{name: ccm, image: "registry.example.org/openstack-cloud-controller-manager:v1", command: [/bin/openstack-cloud-controller-manager, --cloud-config=/etc/kubernetes/cloud.conf, --kubeconfig=/etc/kubernetes/ccm.conf]}]
---
apiVersion: v1
kind: Pod
metadata: {name: openstack-cloud-controller-manager-cp-2, namespace: kube-system, annotations: {kubernetes.io/config.mirror: a}}
spec:
  nodeName: cp-2
  containers: [{name: ccm, image: "registry.example.org/openstack-cloud-controller-manager:v1", command: [/bin/openstack-cloud-controller-manager, --cloud-config=/etc/kubernetes/cloud.conf, --kubeconfig=/etc/kubernetes/ccm.conf]}]
