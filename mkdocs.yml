# The manual as a site: make docs. The sidebar has the order of docs/README.md, and test/docs checks that no page is missing.
site_name: Underlay
site_dir: bin/site
strict: true
use_directory_urls: false # so that the paths of pictures in HTML hold as in the repository
hooks: [hack/docs/hooks.py]

theme:
  name: material
  font: false # the site loads nothing from other hosts
  features: [content.code.copy, navigation.top]

markdown_extensions:
  - sane_lists
  - pymdownx.highlight
  - pymdownx.superfences
  - toc: {permalink: true}

nav:
  - Questions: README.md
  - Start:
      - Try it: tutorial/first-cluster.md
      - how-to/deploy.md
      - how-to/deploy-volumes.md
      - how-to/deploy-without-helm.md
      - how-to/create-a-credential.md
      - how-to/publish.md
      - A cluster from an empty project: tutorial/cluster-without-an-overlay.md
      - Move from cloud-provider-openstack: how-to/move-to-underlay.md
      - how-to/switch-to-underlays-manifests.md
      - explanation/terms.md
  - Load balancers:
      - how-to/expose-a-service.md
      - how-to/admit-load-balancers.md
      - how-to/choose-a-provider.md
      - how-to/replace-a-load-balancer.md
      - how-to/run-an-ingress-controller.md
      - Terminate TLS: how-to/end-tls-at-the-load-balancer.md
      - Use IPv6: how-to/use-ipv6.md
      - Send traffic straight to the pods: how-to/serve-pods-directly.md
      - How it works:
          - Changes and repairs: explanation/load-balancers.md
          - explanation/addresses.md
          - Limits: explanation/load-balancer-limits.md
  - Volumes:
      - how-to/use-volumes.md
      - how-to/use-an-existing-volume.md
      - how-to/fail-over-from-a-stopped-server.md
      - how-to/back-up-with-velero.md
      - How it works: explanation/volumes.md
  - Pod network:
      - explanation/overlay-or-not.md
      - how-to/turn-on-pod-routes.md
      - Configure the nodes: how-to/configure-nodes.md
      - Route on the link: how-to/route-on-the-link.md
      - how-to/raise-the-route-limit.md
      - Let the network plugin route: how-to/route-by-the-network-plugin.md
      - how-to/move-from-flannel.md
      - how-to/share-a-router.md
      - How it works:
          - explanation/packets.md
          - explanation/routes.md
  - Operate:
      - how-to/change-cloud-conf.md
      - how-to/rotate-credentials.md
      - how-to/log-in-without-a-secret.md
      - how-to/run-in-a-management-cluster.md
      - Monitor: how-to/monitor.md
      - how-to/upgrade-and-uninstall.md
      - Upgrade notes: how-to/upgrade-notes.md
      - how-to/live-with-a-provisioner.md
      - how-to/share-a-cluster.md
      - how-to/serve-several-regions.md
      - how-to/restore-etcd.md
      - how-to/hand-over-to-a-new-cluster.md
      - how-to/clean-up-after-a-cluster.md
      - How nodes are kept: explanation/nodes.md
  - Repair:
      - how-to/find-what-is-broken.md
      - how-to/verify-a-cluster.md
      - how-to/load-balancers-do-not-work.md
      - how-to/volumes-do-not-work.md
      - Nodes or routes do not work: how-to/routes-do-not-work.md
      - how-to/use-the-tool.md
      - Logs and output: explanation/logs-and-output.md
  - Reference:
      - Overview: reference/README.md
      - Annotations: reference/annotations.md
      - cloud.conf: reference/cloud-conf.md
      - Volume parameters: reference/volume-parameters.md
      - Commands: reference/commands.md
      - Flags of the controller manager: reference/flags.md
      - Flags of the CSI driver: reference/csi-flags.md
      - Events: reference/events.md
      - Metrics: reference/metrics.md
      - States of a volume: reference/volume-states.md
      - Distributions: reference/distributions.md
      - explanation/promises.md
      - Compatibility: explanation/compatibility.md
      - explanation/differences.md
      - explanation/scale.md
      - explanation/volumes-cost.md
      - explanation/recovery-times.md
  - Develop:
      - developing/architecture.md
      - Design:
          - Load balancers: developing/design-of-load-balancers.md
          - Volumes: developing/design-of-volumes.md
          - States of volumes: developing/volume-decisions.md
          - Routes and nodes: developing/design-of-routes.md
          - The tool's output: developing/design-of-the-tool.md
          - Rarer failures: developing/rarer-failures.md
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
      - Simulate a cloud: how-to/simulate-a-cloud.md
      - developing/simulator-fidelity.md
      - developing/test-against-real-openstack.md
      - developing/run-real-nodes.md
      - developing/conformance.md
      - developing/explore.md
