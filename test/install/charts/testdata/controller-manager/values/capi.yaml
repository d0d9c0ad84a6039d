# An add-on of Cluster API: the whole cloud.conf as text, a template as arguments.
commonAnnotations:
  example.org/configuration-hash: 5f1c
cloudConfigContents: |
  [Global]
  auth-url="https://keystone.example.org:5000"
  application-credential-id="0b9b"
  application-credential-secret="hid#den"
  [LoadBalancer]
  floating-network-id="9be23551-38e2-4d27-b5ea-ea2ea1321bd6"
controllerExtraArgs: '{{ list "--use-service-account-credentials=false" "--concurrent-service-syncs=5" | toYaml }}'
dnsPolicy: Default
tolerations:
  - {effect: NoSchedule, key: node-role.kubernetes.io/control-plane}
  - {effect: NoSchedule, key: node.cloudprovider.kubernetes.io/uninitialized, value: "true"}
serviceMonitor:
  enabled: true
  additionalLabels: {release: prometheus}
