# What the lab's nodes need beside the values of the guide. None of it concerns routing.
image: {override: underlay.test/cilium:pinned}
operator:
  image: {override: underlay.test/cilium:pinned}
  replicas: 1
# The image lacks Envoy, which is not a Go program, and the responder for health checks.
l7Proxy: false
envoy: {enabled: false}
hubble: {enabled: false}
endpointHealthChecking: {enabled: false}
# The nodes have no systemd.
sysctlfix: {enabled: false}
# By default, each agent sizes its maps by the memory of the whole computer.
bpf: {mapDynamicSizeRatio: 0.0005}
# Without SYS_MODULE and SYS_RESOURCE: the agents must not load modules, and root in a sandbox may lack the latter.
securityContext:
  capabilities:
    ciliumAgent: [CHOWN, KILL, NET_ADMIN, NET_RAW, IPC_LOCK, SYS_ADMIN, DAC_OVERRIDE, FOWNER, SETGID, SETUID, SYSLOG]
    cleanCiliumState: [NET_ADMIN, SYS_ADMIN]
