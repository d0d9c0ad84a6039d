# An injector writes cloud.conf. Arguments in each way that people write them.
extraLabels: {team: storage}
commonAnnotations: {example.org/owner: storage}
imagePullSecrets: [{name: registry}]
priorityClassName: system-cluster-critical
secret: {enabled: false, hostMount: false}
csi:
  attacher:
    extraArgs: |
      - --leader-election-namespace=storage
      - "--kube-api-qps=20"
  resizer:
    extraArgs: [--workers=20]
    extraRbac:
      - {apiGroups: [""], resources: [secrets], verbs: [get, list, watch]}
  snapshotter: {enabled: false, extraArgs: null}
  plugin:
    extraArgs: |-
        - --with-topology=true
        - --user-agent={{ .Release.Name }}
        - --http-endpoint=:8080
    volumes: {}
    volumeMounts: []
    podMonitor: {enabled: false}
    controllerPlugin:
      extraArgs: "--v=4"
      podAnnotations: {vault.hashicorp.com/agent-inject: "true"}
      podSecurityContext: {runAsNonRoot: true, runAsUser: 1000}
      securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}
      hostAliases: [{ip: 10.0.0.1, hostnames: [keystone.example.org]}]
      strategy: {type: Recreate}
    nodePlugin:
      podLabels: {node: "yes"}
      securityContext: {capabilities: {drop: [ALL]}}
      extraArgs: []
unheardOf: {of: things}
