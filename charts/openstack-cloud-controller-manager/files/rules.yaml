# Alerts for Prometheus: what somebody has to see to. docs/how-to/monitor.md says how to load
# them. runbook is the page of this tree that goes on from there.
#
# Only the leader has figures. The others say 0, which no rule here takes for trouble. Where
# one Prometheus watches several clusters, write "max by (cluster)", with your label, for "max",
# and add it to "by (job)".
groups:
  - name: underlay
    rules:
      - alert: UnderlayWithoutLeader
        expr: (max(leader_election_master_status{name="cloud-controller-manager"}) or vector(0)) == 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No cloud controller manager is the leader, or none is scraped. New nodes and Services are not served.
          runbook: docs/how-to/routes-do-not-work.md#first-where-is-it-broken
      - alert: UnderlayCloudUnreachable
        expr: max by (job) (underlay_cloud_reachable) == 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "OpenStack does not answer {{ $labels.job }}. Existing resources keep working, but no new ones are created."
          runbook: docs/how-to/routes-do-not-work.md#does-the-cloud-answer
      # Keystone says 404 of an application credential that was deleted, 403 of a user who is locked out.
      - alert: UnderlayCredentialsRefused
        expr: |-
          sum by (job) (increase(openstack_api_request_errors_total{code="401"}[15m])
            or increase(openstack_api_request_errors_total{request=~"token_.*", code=~"400|403|404"}[15m])) > 0
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "OpenStack keeps rejecting the credentials of {{ $labels.job }}. They are wrong, expired or deleted."
          runbook: docs/how-to/rotate-credentials.md#if-the-old-credential-is-gone-already
      - alert: UnderlayRoutesMissing
        expr: underlay_routes_desired - underlay_routes_healthy > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Missing pod routes: {{ $value }}. Their nodes get no new pods, or lose packets."
          runbook: docs/how-to/routes-do-not-work.md#the-node-has-no-route
      # From kube-state-metrics; without that it never fires.
      - alert: UnderlayNodeWithoutNetwork
        expr: kube_node_status_condition{condition="NetworkUnavailable", status="true"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.node }} gets no pods, because it has no route."
          runbook: docs/how-to/routes-do-not-work.md#the-node-has-no-route
      - alert: UnderlayRouteLimitReached
        expr: underlay_router_routes_limit > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The router has reached its limit of {{ $value }} routes. New nodes get no pods.
          runbook: docs/how-to/raise-the-route-limit.md
      - alert: UnderlayRoutesContested
        expr: underlay_routes_contested > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pod CIDRs with a conflicting route: {{ $value }}. Their nodes lose packets."
          runbook: docs/how-to/routes-do-not-work.md#the-node-has-no-route
      # The next three fire for a repair that follows another within a day. Repairs less than ten minutes apart are not in
      # both windows for long enough, so one run of a provisioner fires none.
      - alert: UnderlayAddressPairsRemoved
        expr: |-
          max by (job) (increase(underlay_address_pairs_repaired_total[30m])) > 0
            and max by (job) (increase(underlay_address_pairs_repaired_total[1d] offset 30m)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something keeps removing the nodes' address pairs, which cuts their pods off. The event AddressPairRestored has the likely cause.
          runbook: docs/how-to/live-with-a-provisioner.md#something-keeps-being-removed
      - alert: UnderlayRoutesRemoved
        expr: |-
          max by (job) (increase(underlay_routes_repaired_total[30m])) > 0
            and max by (job) (increase(underlay_routes_repaired_total[1d] offset 30m)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something keeps removing pod routes, which cuts pods off. The event RouteRestored has the likely cause.
          runbook: docs/how-to/live-with-a-provisioner.md#something-keeps-being-removed
      - alert: UnderlaySecurityGroupsRemoved
        expr: |-
          max by (job) (increase(underlay_security_groups_repaired_total[30m])) > 0
            and max by (job) (increase(underlay_security_groups_repaired_total[1d] offset 30m)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something keeps removing the security groups of Services. The event SecurityGroupRestored has the likely cause.
          runbook: docs/how-to/live-with-a-provisioner.md#something-keeps-being-removed
      - alert: UnderlayNodesKept
        expr: underlay_node_servers_missing > (underlay_node_deletion_brake_limit >= 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Servers that disappeared at the same time: {{ $value }}. The deletion brake keeps their nodes."
          runbook: docs/how-to/routes-do-not-work.md#a-node-stays-whose-server-is-gone
      # Without the reason, whose changes would restart the 20 minutes. Prometheus prefixes the metric's labels with
      # exported_ where the target has labels of the same names, as with a ServiceMonitor.
      - alert: UnderlayServiceNotReady
        expr: |-
          max by (namespace, service) (label_replace(label_replace(underlay_service_not_ready,
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.namespace }}/{{ $labels.service }} is not served as it asks. Its condition LoadBalancerReady has the cause."
          runbook: docs/how-to/load-balancers-do-not-work.md#first-where-is-it-broken
      - alert: UnderlayLoadBalancersFailed
        expr: underlay_load_balancers_failed > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Load balancers in ERROR that are not repaired yet: {{ $value }}."
          runbook: docs/how-to/load-balancers-do-not-work.md#the-load-balancer-is-in-error
      # Not DEGRADED: with externalTrafficPolicy Local that is usual.
      - alert: UnderlayLoadBalancersWithoutMembers
        expr: underlay_load_balancers{operating_status="ERROR"} > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Load balancers with a port that has no healthy member: {{ $value }}."
          runbook: docs/how-to/load-balancers-do-not-work.md#no-member-is-healthy
      # An hour: a Service that is restored from a backup gets its objects back.
      - alert: UnderlayOrphans
        expr: max by (kind) (underlay_load_balancer_orphans) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Objects of the kind {{ $labels.kind }} whose Service is gone: {{ $value }}. They use quota, and may still serve traffic."
          runbook: docs/how-to/clean-up-after-a-cluster.md#orphans-of-a-running-cluster
      # A day: cert-manager renews even certificates of six days earlier than that.
      - alert: UnderlayCertificateExpires
        expr: min by (namespace, service, secret) (underlay_certificate_expiration_timestamp_seconds) - time() < 86400
        for: 30m
        labels: {severity: critical}
        annotations:
          summary: "The certificate that the load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} serves from Secret {{ $labels.secret }} has less than a day left."
          runbook: docs/how-to/load-balancers-do-not-work.md#a-certificate-is-not-used
      # The CSI driver answers so when it waits for a person.
      - alert: UnderlayVolumesNeedSomebody
        expr: sum by (rpc) (increase(underlay_csi_call_duration_seconds_count{code="FailedPrecondition"}[15m])) > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.rpc }} keeps failing and needs an operator. The events of the claim and the Pod name the cause."
          runbook: docs/how-to/volumes-do-not-work.md#first-where-is-it-broken
