# A cloud.conf that an injector brings, arguments as a list, a mirror of the registry.
image:
  repository: mirror.example.org/k8s/provider-os/openstack-cloud-controller-manager
imagePullSecrets: [{name: mirror}]
secret: {enabled: "false"}
podAnnotations: {vault.hashicorp.com/agent-inject: "true"}
podLabels: {team: platform}
controllerExtraArgs:
  - --cloud-config=/vault/secrets/cloud.conf
  - --secure-port=10358
  - --cluster-cidr=10.0.0.0/16
  - --configure-cloud-routes=false
enabledControllers: ["*", "-route"]
extraEnv:
  - {name: OS_CCM_REGIONAL, value: "true"}
  - {name: CLUSTER_NAME, value: of-the-environment}
extraInitContainers:
  - {name: wait, image: registry.example.org/busybox, command: [sleep, "1"]}
hostAliases:
  - {ip: 192.0.2.1, hostnames: [keystone.example.org]}
livenessProbe:
  httpGet: {path: /healthz, port: 10358, scheme: HTTPS}
priorityClassName: system-node-critical
serviceAccountName: openstack-ccm
clusterRoleName: system:openstack-ccm
