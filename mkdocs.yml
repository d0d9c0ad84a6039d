# The manual as a site: make docs. test/docs checks that no page is missing from the sidebar.
site_name: Underlay
site_dir: bin/site
strict: true
use_directory_urls: false # so that the paths of pictures in HTML hold as in the repository
hooks: [hack/docs/hooks.py]

theme:
  name: material
  font: false # the site loads nothing from other hosts
  features: [content.code.copy, navigation.top]

extra_css: [stylesheets/tables.css]

markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}

nav:
  - Home: README.md
  - Getting started:
      - Project status: explanation/status.md
      - tutorial/first-cluster.md
      - Cluster with Terraform: tutorial/cluster-without-an-overlay.md
      - Images and charts: how-to/publish.md
      - Application credentials: how-to/create-a-credential.md
      - Installation: how-to/deploy.md
      - how-to/deploy-volumes.md
      - how-to/use-the-tool.md
      - Kustomize and static pods: how-to/deploy-without-helm.md
      - how-to/use-cluster-api.md
      - Terraform, k3s and others: how-to/live-with-a-provisioner.md
      - how-to/use-a-proxy.md
  - Migration:
      - Migrate from upstream: how-to/move-to-underlay.md
      - how-to/switch-to-underlays-manifests.md
      - explanation/compatibility.md
  - Load balancers:
      - how-to/expose-a-service.md
      - Security groups (firewall): how-to/admit-load-balancers.md
      - how-to/choose-a-provider.md
      - Resize a load balancer (flavor): how-to/replace-a-load-balancer.md
      - how-to/run-an-ingress-controller.md
      - how-to/end-tls-at-the-load-balancer.md
      - how-to/use-ipv6.md
      - how-to/serve-pods-directly.md
      - Reconciliation and repair: explanation/load-balancers.md
      - Floating IPs and ownership: explanation/addresses.md
      - Limitations: explanation/load-balancer-limits.md
  - Volumes:
      - PVCs and snapshots: how-to/use-volumes.md
      - how-to/use-an-existing-volume.md
      - how-to/back-up-volumes.md
      - how-to/back-up-with-velero.md
      - Node failover: how-to/fail-over-from-a-stopped-server.md
      - explanation/volumes.md
  - Pod networking:
      - explanation/overlay-or-not.md
      - Cilium, Calico or flannel: how-to/keep-your-cni-plugin.md
      - how-to/turn-on-pod-routes.md
      - Node configuration: how-to/configure-nodes.md
      - On-link routes: how-to/route-on-the-link.md
      - Native routing on one subnet: how-to/route-by-the-network-plugin.md
      - how-to/move-from-flannel.md
      - how-to/raise-the-route-limit.md
      - how-to/share-a-router.md
      - explanation/packets.md
      - explanation/routes.md
  - Operations:
      - how-to/change-cloud-conf.md
      - how-to/rotate-credentials.md
      - OIDC authentication: how-to/log-in-without-a-secret.md
      - Prometheus monitoring: how-to/monitor.md
      - how-to/choose-node-addresses.md
      - how-to/autoscale.md
      - explanation/nodes.md
      - Hosted control planes: how-to/run-in-a-management-cluster.md
      - how-to/share-a-cluster.md
      - how-to/serve-several-regions.md
      - how-to/upgrade-and-uninstall.md
      - how-to/upgrade-notes.md
      - how-to/restore-etcd.md
      - how-to/hand-over-to-a-new-cluster.md
      - how-to/clean-up-after-a-cluster.md
  - Troubleshooting:
      - how-to/troubleshoot-installation.md
      - how-to/load-balancers-do-not-work.md
      - how-to/volumes-do-not-work.md
      - how-to/routes-do-not-work.md
      - how-to/find-what-is-broken.md
      - how-to/verify-a-cluster.md
      - explanation/logs-and-output.md
  - Reference:
      - Service annotations: reference/annotations.md
      - cloud.conf: reference/cloud-conf.md
      - StorageClass parameters: reference/volume-parameters.md
      - CCM Helm chart values: reference/ccm-chart.md
      - CSI Helm chart values: reference/csi-chart.md
      - CLI reference: reference/commands.md
      - CCM flags: reference/flags.md
      - CSI driver flags: reference/csi-flags.md
      - Events: reference/events.md
      - Metrics: reference/metrics.md
      - Stuck volume states: reference/volume-states.md
      - reference/distributions.md
      - explanation/terms.md
      - Performance and scalability: explanation/scale.md
      - explanation/recovery-times.md
  - Development:
      - developing/architecture.md
      - Design:
          - Load balancers: developing/design-of-load-balancers.md
          - Stored settings of a Service: developing/load-balancer-settings.md
          - Volumes: developing/design-of-volumes.md
          - States of volumes: developing/volume-decisions.md
          - Routes and nodes: developing/design-of-routes.md
          - Performance: developing/performance.md
          - explanation/volumes-cost.md
      - Decisions:
          - Overview: adr/README.md
          - adr/0001-observe-plan-apply.md
          - adr/0002-ledger-in-a-configmap.md
          - adr/0003-network-unavailable-first.md
          - adr/0004-release-the-lease.md
          - adr/0005-a-small-driver.md
          - adr/0006-nodes-of-deleted-servers-go-out-of-service.md
          - adr/0007-identity-without-the-right-to-read-it.md
          - adr/0008-one-queue-for-load-balancers.md
          - adr/0009-request-bodies-by-hand.md
          - adr/0010-one-table-for-addresses.md
          - adr/0011-build-the-replacement-first.md
          - adr/0012-failover-from-a-shut-off-server.md
      - developing/release.md
      - developing/what-is-proven.md
      - how-to/simulate-a-cloud.md
      - developing/simulator-fidelity.md
      - developing/test-against-real-openstack.md
      - developing/run-real-nodes.md
      - developing/conformance.md
      - developing/explore.md
