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
      - Quickstart: tutorial/local-demo.md
      - Install: how-to/deploy.md
      - Kustomize and static pods: how-to/deploy-without-helm.md
      - Argo CD or Flux: how-to/deploy-with-gitops.md
      - Images and charts: how-to/publish.md
      - Application credentials: how-to/create-a-credential.md
      - Terraform, Cluster API, k3s: how-to/use-a-cluster-installer.md
      - Migrate from upstream: how-to/move-to-underlay.md
  - Load balancers:
      - Expose a Service: how-to/expose-a-service.md
      - Ingress, TLS and pod backends: how-to/run-an-ingress-controller.md
      - Update or replace: how-to/update-a-load-balancer.md
  - Volumes:
      - PVCs and snapshots: how-to/use-volumes.md
      - Backups and Velero: how-to/back-up-volumes.md
  - Pod networking:
      - Cilium, Calico or flannel: how-to/keep-your-cni-plugin.md
      - Routes on the router: how-to/route-pod-traffic.md
      - Native routing on one subnet: how-to/use-native-routing.md
      - Nodes without a CNI plugin: how-to/run-without-a-cni-plugin.md
  - Operations:
      - how-to/maintain-nodes.md
      - Nodes and failover: how-to/manage-nodes.md
      - Monitoring: how-to/monitor.md
      - how-to/change-cloud-conf.md
      - Route limit and large clusters: how-to/run-a-large-cluster.md
      - how-to/upgrade-and-uninstall.md
      - Replace a cluster or restore etcd: how-to/hand-over-to-a-new-cluster.md
      - Delete a cluster: how-to/clean-up-after-a-cluster.md
  - Security:
      - how-to/rotate-credentials.md
      - OIDC authentication: how-to/authenticate-with-oidc.md
      - Management clusters: how-to/run-in-a-management-cluster.md
      - Multi-tenancy: how-to/isolate-tenants.md
  - Troubleshooting:
      - how-to/diagnose-a-cluster.md
      - Installation: how-to/troubleshoot-the-installation.md
      - Load balancers: how-to/troubleshoot-load-balancers.md
      - Volumes: how-to/troubleshoot-volumes.md
      - Nodes and pod routes: how-to/troubleshoot-nodes-and-routes.md
  - Reference:
      - Project status: reference/project-status.md
      - Ports and privileges: reference/security.md
      - Installation: reference/installation.md
      - Load balancers: reference/load-balancers.md
      - reference/load-balancer-access.md
      - Volumes: reference/volumes.md
      - Nodes: reference/nodes.md
      - CNI plugins: reference/cni-plugins.md
      - Service annotations: reference/annotations.md
      - cloud.conf: reference/cloud-conf.md
      - StorageClass parameters: reference/volume-parameters.md
      - CCM Helm chart values: reference/ccm-chart.md
      - CSI Helm chart values: reference/csi-chart.md
      - CLI reference: reference/commands.md
      - CLI output: reference/cli-output.md
      - CCM flags: reference/flags.md
      - CSI driver flags: reference/csi-flags.md
      - reference/alerts.md
      - Events: reference/events.md
      - Metrics: reference/metrics.md
      - Stuck volume states: reference/volume-states.md
      - reference/distributions.md
      - reference/glossary.md
