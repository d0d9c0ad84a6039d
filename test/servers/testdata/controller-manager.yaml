# Values for emulated machines, whose API server can take many seconds to answer.
controllerExtraArgs:
  - --leader-elect-lease-duration=90s
  - --leader-elect-renew-deadline=80s
  - --leader-elect-retry-period=15s
livenessProbe:
  httpGet: {host: 127.0.0.1, path: /healthz, port: 10258, scheme: HTTPS}
  initialDelaySeconds: 300
  periodSeconds: 60
  timeoutSeconds: 50
extraEnv:
  - {name: GOMAXPROCS, value: "1"}
