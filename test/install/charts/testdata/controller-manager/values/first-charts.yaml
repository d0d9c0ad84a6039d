# Of the charts 1.x: another registry, certificates of the host, sections that are empty.
image:
  repository: docker.io/k8scloudprovider/openstack-cloud-controller-manager
  tag: "v1.26.2"
nodeSelector:
  node-role.kubernetes.io/control-plane: null
  node-role.kubernetes.io/master: "true"
tolerations:
  - {effect: NoExecute, key: CriticalAddonsOnly, operator: Exists}
podSecurityContext:
  runAsUser: 0
resources:
  requests: {cpu: 20m, memory: 32M}
  limits:
extraVolumeMounts:
  - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
  - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
cloudConfig:
  global:
    auth-url: https://keystone.example.org:5000/v3
    username: kubernetes
    password: 'a"quo\te; and # more'
    tenant-id: 1234567
    tls-insecure: false
  networking:
  loadBalancer:
    floating-network-id: 9be23551-38e2-4d27-b5ea-ea2ea1321bd6
    create-monitor: true
    monitor-max-retries: 3
  blockStorage:
  metadata:
serviceMonitor: {}
