# Values for emulated machines: one controller, beside the control plane's node and without elections.
csi:
  plugin:
    extraEnv: &oneThread
      - {name: GOMAXPROCS, value: "1"}
    controllerPlugin:
      replicas: 1
      nodeSelector: {kubernetes.io/hostname: underlay-1}
  provisioner: &sidecar
    extraArgs: [--leader-election=false]
    extraEnv: *oneThread
  attacher: *sidecar
  resizer: *sidecar
  livenessprobe: {initialDelaySeconds: 300, periodSeconds: 60, timeoutSeconds: 50}
