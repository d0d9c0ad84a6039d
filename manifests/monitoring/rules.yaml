# Alerting rules for Prometheus. docs/how-to/monitor.md explains how to load them, and what each alert means.
#
# The labels cluster, namespace and job identify one program of one cluster. The first two may be missing.
#
# A window over failures is longer than the longest pause between two retries: five minutes of backoff, plus the timeout
# of an attempt. "for" is twice the window, so that a short burst of failures raises no alert.
groups:
  # The cloud controller manager.
  - name: underlay
    rules:
      - alert: UnderlayWithoutLeader
        expr: |-
          max by (cluster, namespace) (leader_election_master_status{name="cloud-controller-manager"}) == 0
            or group(absent(leader_election_master_status{name="cloud-controller-manager"}))
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: No cloud controller manager is the leader, or none is scraped. Nodes, routes and load balancers are not updated.
          runbook: docs/how-to/monitor.md#a-controller-is-down
      # The rule above does not notice that one of several clusters has no metrics.
      - alert: UnderlayControllerManagerDown
        expr: |-
          group by (cluster, namespace) (last_over_time(leader_election_master_status{name="cloud-controller-manager"}[1d]))
            unless on (cluster, namespace) leader_election_master_status{name="cloud-controller-manager"}
            and on () leader_election_master_status{name="cloud-controller-manager"}
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The cloud controller manager of one cluster is down or is no longer scraped.
          runbook: docs/how-to/monitor.md#a-controller-is-down
      - alert: UnderlayNodeUninitialized
        expr: max by (cluster, namespace, node) (label_replace(underlay_node_uninitialized, "node", "$1", "exported_node", "(.+)")) > 0
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "Node {{ $labels.node }} is not initialized, so pods cannot be scheduled on it."
          runbook: docs/how-to/routes-do-not-work.md#the-node-stays-uninitialized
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
          summary: "The network of node {{ $labels.node }} is unavailable, so pods cannot be scheduled on it."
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
          max by (cluster, namespace, job) (increase(underlay_address_pairs_repaired_total[30m])) > 0
            and max by (cluster, namespace, job) (increase(underlay_address_pairs_repaired_total[1d] offset 30m)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something keeps removing the nodes' address pairs, which cuts their pods off. The event AddressPairRestored has the likely cause.
          runbook: docs/how-to/live-with-a-provisioner.md#something-keeps-being-removed
      - alert: UnderlayRoutesRemoved
        expr: |-
          max by (cluster, namespace, job) (increase(underlay_routes_repaired_total[30m])) > 0
            and max by (cluster, namespace, job) (increase(underlay_routes_repaired_total[1d] offset 30m)) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something keeps removing pod routes, which cuts pods off. The event RouteRestored has the likely cause.
          runbook: docs/how-to/live-with-a-provisioner.md#something-keeps-being-removed
      - alert: UnderlaySecurityGroupsRemoved
        expr: |-
          max by (cluster, namespace, job) (increase(underlay_security_groups_repaired_total[30m])) > 0
            and max by (cluster, namespace, job) (increase(underlay_security_groups_repaired_total[1d] offset 30m)) > 0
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
          max by (cluster, namespace, service) (label_replace(label_replace(underlay_service_not_ready,
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} is not ready. The LoadBalancerReady condition or the Service's events have the cause."
          runbook: docs/how-to/load-balancers-do-not-work.md#first-where-is-it-broken
      - alert: UnderlayLoadBalancersFailed
        expr: underlay_load_balancers_failed > 0
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Load balancers in ERROR that are not repaired yet: {{ $value }}."
          runbook: docs/how-to/load-balancers-do-not-work.md#the-load-balancer-is-in-error
      # The second term is for releases up to 0.7.0, which only count the load balancers.
      - alert: UnderlayLoadBalancersWithoutMembers
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(underlay_service_not_serving{reason="NoHealthyMember"},
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
            or (underlay_load_balancers{operating_status="ERROR"} > 0 unless on (cluster, job, instance) underlay_service_not_serving)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "{{ if $labels.operating_status }}A load balancer{{ else }}The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }}{{ end }} has a port without a healthy member."
          runbook: docs/how-to/load-balancers-do-not-work.md#no-member-is-healthy
      - alert: UnderlayServiceOffline
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(underlay_service_not_serving{reason=~"Disabled|Offline"},
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} is disabled or has gone offline."
          runbook: docs/how-to/load-balancers-do-not-work.md#the-load-balancer-is-disabled-or-offline
      # An hour: a Service that is restored from a backup gets its objects back.
      - alert: UnderlayOrphans
        expr: max by (cluster, namespace, kind) (underlay_load_balancer_orphans) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Objects of the kind {{ $labels.kind }} whose Service is gone: {{ $value }}. They use quota, and may still serve traffic."
          runbook: docs/how-to/clean-up-after-a-cluster.md#orphans-of-a-running-cluster
      # A day: cert-manager renews even certificates of six days earlier than that.
      - alert: UnderlayCertificateExpires
        expr: |-
          min by (cluster, namespace, service, secret) (label_replace(label_replace(underlay_certificate_expiration_timestamp_seconds,
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) - time() < 86400
        for: 20m
        labels: {severity: critical}
        annotations:
          summary: "The certificate that the load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} serves from Secret {{ $labels.secret }} has less than a day left."
          runbook: docs/how-to/load-balancers-do-not-work.md#a-certificate-is-not-used

  # Both programs.
  - name: underlay-openstack
    rules:
      # A standby does not call OpenStack, and exports 0. A recent response means that only some services are down.
      - alert: UnderlayCloudUnreachable
        expr: |-
          max by (cluster, namespace, job) (underlay_cloud_reachable unless ignoring (name) leader_election_master_status == 0) == 0
            unless on (cluster, namespace, job) time() - underlay_cloud_last_answer_timestamp_seconds < 120
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} cannot reach OpenStack. Existing resources keep working, but no new ones are created."
          runbook: docs/how-to/routes-do-not-work.md#does-the-cloud-answer
      # Keystone returns 404 for a deleted application credential, and 403 for a user who is locked out. The other
      # services return 401 if an access rule is missing, but also if a token cannot be replaced because Keystone is down.
      - alert: UnderlayCredentialsRefused
        expr: |-
          sum by (cluster, namespace, job) (
            underlay_cloud_credentials_rejected > 0
              or (increase(openstack_api_request_errors_total{code="401"}[9m]) > 0
                or increase(openstack_api_request_errors_total{request=~"token_.*", code=~"400|403|404"}[9m]) > 0)
              unless ignoring (code) increase(openstack_api_requests_total{code=~"2.."}[9m]) > 0
              unless ignoring (code, request) increase(openstack_api_requests_total{request=~"token_.*", code=~"none|5.."}[9m]) > 0)
        for: 18m
        labels: {severity: critical}
        annotations:
          summary: "OpenStack keeps rejecting the credentials of {{ $labels.job }}. They are wrong, expired or deleted, or lack an access rule."
          runbook: docs/how-to/rotate-credentials.md#if-the-old-credential-is-gone-already
      - alert: UnderlayCloudConfInvalid
        expr: max by (cluster, namespace, job) (underlay_cloud_conf_errors) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "cloud.conf has an error, so {{ $labels.job }} would not start again. The event CloudConfFaulty names the line."
          runbook: docs/reference/events.md#cloudconffaulty
      # One kind of request fails and never succeeds. 403 and 404 are normal, except for the lists that every project
      # can read. The request's name gives the service: the last match applies.
      # Every cluster looks for its certificates in Barbican, even if it has none and cannot reach Barbican. That request
      # counts only if a Service has a certificate or is not ready.
      - alert: UnderlayOpenStackRequestsFailing
        expr: |-
          sum by (cluster, namespace, job, openstack_service) (
            label_replace(label_replace(label_replace(label_replace(label_replace(label_replace(
              (increase(openstack_api_requests_total{code=~"none|429|5.."}[9m]) > 0
                or increase(openstack_api_requests_total{code=~"403|404", request=~"(loadbalancer|network|port)_list|volume_probe"}[9m]) > 0)
              unless ignoring (code) increase(openstack_api_requests_total{code=~"2.."}[9m]) > 0
              unless (last_over_time(openstack_api_requests_total{request="secret_list"}[9m])
                unless on (cluster, job, instance) (underlay_certificate_expiration_timestamp_seconds or underlay_service_not_ready > 0)),
            "openstack_service", "Cinder", "request", "(attachment|availability|backup|block|group|limits|message|snapshot|volume).*"),
            "openstack_service", "Nova", "request", "(compute|region|server|volume_attach|volume_detach).*"),
            "openstack_service", "Neutron", "request", "(extension|extraroute|floating|network|port|router|security|subnet).*"),
            "openstack_service", "Octavia", "request", "loadbalancer.*"),
            "openstack_service", "Barbican", "request", "secret.*"),
            "openstack_service", "Keystone", "request", "(oidc|token).*"))
        for: 18m
        labels: {severity: warning}
        annotations:
          summary: "Requests from {{ $labels.job }} to {{ $labels.openstack_service }} keep failing or timing out."
          runbook: docs/how-to/monitor.md#requests-to-an-openstack-service-fail

  # The CSI driver, which exports underlay_csi_panics_total as soon as it starts.
  - name: underlay-volumes
    rules:
      - alert: UnderlayCSIControllerDown
        expr: |-
          group by (cluster, namespace, job) (last_over_time(underlay_csi_panics_total[1d]))
            unless on (cluster, namespace, job) underlay_csi_panics_total
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: The Cinder CSI controller is down or is not scraped. Without it, volumes are not created, attached or detached.
          runbook: docs/how-to/monitor.md#a-controller-is-down
      # The first metric names the object, and its five minutes bridge a restart. The counters add the calls that fail
      # before the object is known. They leave out the codes of a copy in progress and of a deletion that has to wait.
      # The last term covers a full quota while no object fails for long, as when a backup job tries one PVC after another.
      - alert: UnderlayVolumesNeedSomebody
        expr: |-
          count by (cluster, namespace, job, rpc, object) (time() - max_over_time(underlay_csi_last_failure_timestamp_seconds[5m]) < 600)
            or on (cluster, namespace, job, rpc) sum by (cluster, namespace, job, rpc) (
              increase(underlay_csi_call_duration_seconds_count{code!~"OK|Aborted|Canceled|DeadlineExceeded|Unimplemented", rpc!~"Delete.*|NodeGet.*"}[10m])
                or increase(underlay_csi_call_duration_seconds_count{code="DeadlineExceeded", rpc=~"Controller(Publish|Unpublish|Expand)Volume"}[10m])) > 0
            or sum by (cluster, namespace, job, rpc) (increase(underlay_csi_call_duration_seconds_count{code=~"FailedPrecondition|ResourceExhausted", rpc=~"Create.*"}[10m])) > 0
              unless on (cluster, namespace, job, rpc) underlay_csi_last_failure_timestamp_seconds - underlay_csi_last_failure_timestamp_seconds offset 15m > 600
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.rpc }} keeps failing{{ with $labels.object }} for {{ . }}{{ end }}. The events and the CSI driver's log have the cause."
          runbook: docs/how-to/volumes-do-not-work.md#first-where-is-it-broken
