# The fields of CAPO's default template (templates/cluster-template.yaml at e52de58ab) that examples/cluster-api relies on.
apiVersion: cluster.x-k8s.io/v1beta2
kind: Cluster
metadata: {name: blue, namespace: default}
spec:
  clusterNetwork: {pods: {cidrBlocks: [192.168.0.0/16]}}
---
apiVersion: bootstrap.cluster.x-k8s.io/v1beta2
kind: KubeadmConfigTemplate
metadata: {name: blue-md-0, namespace: default}
spec:
  template:
    spec:
      joinConfiguration:
        nodeRegistration:
          kubeletExtraArgs:
            - {name: cloud-provider, value: external}
            - {name: provider-id, value: "openstack:///'{{ instance_id }}'"}
---
apiVersion: infrastructure.cluster.x-k8s.io/v1beta2
kind: OpenStackCluster
metadata: {name: blue, namespace: default}
spec:
  managedSecurityGroups:
    clusterNodesSecurityGroupRules:
      - {name: BGP (Calico), direction: ingress}
