# Alerting rules for Prometheus. docs/how-to/monitor.md explains how to load them, and docs/reference/alerts.md what they mean.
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
          runbook: docs/how-to/troubleshoot-nodes-and-routes.md#untolerated-taint-nodecloudproviderkubernetesiouninitialized
      # A full router raises UnderlayRouteLimitReached instead.
      - alert: UnderlayRoutesMissing
        expr: underlay_routes_desired - underlay_routes_healthy > 0 unless underlay_router_routes_limit > 0
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "Missing pod routes: {{ $value }}. Their nodes get no new pods, or lose packets."
          runbook: docs/how-to/troubleshoot-nodes-and-routes.md#failedtocreateroute-or-noroutecreated
      # From kube-state-metrics; without that it never fires.
      - alert: UnderlayNodeWithoutNetwork
        expr: kube_node_status_condition{condition="NetworkUnavailable", status="true"} == 1
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "The network of node {{ $labels.node }} is unavailable, so pods cannot be scheduled on it."
          runbook: docs/how-to/troubleshoot-nodes-and-routes.md#failedtocreateroute-or-noroutecreated
      - alert: UnderlayRouteLimitReached
        expr: underlay_router_routes_limit > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: The router has reached its limit of {{ $value }} routes. New nodes get no pods.
          runbook: docs/how-to/run-a-large-cluster.md
      - alert: UnderlayRoutesContested
        expr: underlay_routes_contested > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Pod CIDRs with a conflicting route: {{ $value }}. Their nodes lose packets."
          runbook: docs/how-to/troubleshoot-nodes-and-routes.md#failedtocreateroute-or-noroutecreated
      - alert: UnderlayAddressPairsRemoved
        expr: max by (cluster, namespace, job) (increase(underlay_address_pairs_repaired_total[30m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something has removed address pairs of the nodes, which cut their pods off. The event AddressPairRestored has the likely cause.
          runbook: docs/how-to/use-a-cluster-installer.md#addresspairrestored-routerestored-or-securitygrouprestored
      - alert: UnderlayRoutesRemoved
        expr: max by (cluster, namespace, job) (increase(underlay_routes_repaired_total[30m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something has removed pod routes, which cut pods off. The event RouteRestored has the likely cause.
          runbook: docs/how-to/use-a-cluster-installer.md#addresspairrestored-routerestored-or-securitygrouprestored
      - alert: UnderlaySecurityGroupsRemoved
        expr: max by (cluster, namespace, job) (increase(underlay_security_groups_repaired_total[30m])) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: Something has removed security groups of Services, or their rules. The event SecurityGroupRestored has the likely cause.
          runbook: docs/how-to/use-a-cluster-installer.md#addresspairrestored-routerestored-or-securitygrouprestored
      - alert: UnderlayNodesKept
        expr: underlay_node_servers_missing > (underlay_node_deletion_brake_limit >= 0)
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Servers that disappeared at the same time: {{ $value }}. The deletion brake keeps their nodes."
          runbook: docs/how-to/troubleshoot-nodes-and-routes.md#nodedeletionheld-a-deleted-servers-node-remains
      # The rules for Services drop the reason, whose changes would restart "for". Prometheus prefixes the metric's labels
      # with exported_ where the target has labels of the same names, as with a ServiceMonitor.
      # The next three are for a Service that is down. Their three minutes bridge a restart.
      - alert: UnderlayServiceDown
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(last_over_time(underlay_service_not_serving{reason=~"Missing|Failed"}[3m]),
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} was deleted, or has failed and shows no traffic. Underlay has not restored it yet."
          runbook: docs/how-to/troubleshoot-load-balancers.md#check-the-service
      - alert: UnderlayLoadBalancersWithoutMembers
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(
            underlay_service_not_serving{reason="NoHealthyMember"} unless ignoring (reason) underlay_service_never_served
              or last_over_time(underlay_service_not_serving{reason="NoHealthyMember"}[3m])
                unless ignoring (reason) last_over_time(underlay_service_never_served[3m]),
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} has a port without a healthy member, or none of its pods is ready."
          runbook: docs/how-to/troubleshoot-load-balancers.md#loadbalancerunhealthy-degraded-or-error
      - alert: UnderlayServiceOffline
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(last_over_time(underlay_service_not_serving{reason=~"Disabled|Offline"}[3m]),
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 5m
        labels: {severity: critical}
        annotations:
          summary: "The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} is disabled or has gone offline."
          runbook: docs/how-to/troubleshoot-load-balancers.md#the-load-balancer-is-disabled-or-offline
      # A port has no clients to lose if it has not served since it was added, or since the Service last had no pods.
      - alert: UnderlayLoadBalancersWithoutMembers
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(underlay_service_not_serving{reason="NoHealthyMember"}
            and ignoring (reason) underlay_service_never_served,
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 10m
        labels: {severity: warning}
        annotations:
          summary: "Service {{ $labels.namespace }}/{{ $labels.service }} has a port that has not served yet, because it has no healthy member or no pod is ready."
          runbook: docs/how-to/troubleshoot-load-balancers.md#loadbalancerunhealthy-degraded-or-error
      - alert: UnderlayServiceWithoutPods
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(underlay_service_not_serving{reason="NoPods"},
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 10m
        labels: {severity: info}
        annotations:
          summary: "Service {{ $labels.namespace }}/{{ $labels.service }} selects no pod, or only pods that are shutting down. Its application is scaled to zero or cannot create pods, or its selector is wrong."
          runbook: docs/how-to/troubleshoot-load-balancers.md#loadbalancerunhealthy-degraded-or-error
      # A Service that is down has one of the critical alerts above instead.
      - alert: UnderlayServiceNotReady
        expr: |-
          max by (cluster, namespace, service) (label_replace(label_replace(underlay_service_not_ready,
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
            unless on (cluster, namespace, service) ALERTS{alertname=~"Underlay(ServiceDown|LoadBalancersWithoutMembers|ServiceOffline)", severity="critical", alertstate="firing"}
        for: 20m
        labels: {severity: warning}
        annotations:
          summary: "The load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} is not ready. The LoadBalancerReady condition or the Service's events have the cause."
          runbook: docs/how-to/troubleshoot-load-balancers.md#check-the-service
      # It does not fire if all of them raise UnderlayServiceDown.
      - alert: UnderlayLoadBalancersFailed
        expr: |-
          underlay_load_balancers_failed > 0
            unless on (cluster, job, instance) sum by (cluster, job, instance) (underlay_load_balancers_failed)
              <= sum by (cluster, job, instance) (underlay_service_not_serving{reason=~"Missing|Failed"})
        for: 30m
        labels: {severity: warning}
        annotations:
          summary: "Load balancers in ERROR that are not repaired yet: {{ $value }}."
          runbook: docs/how-to/troubleshoot-load-balancers.md#loadbalancerfailed-load-balancer-is-in-error
      # The ten minutes bridge a restart.
      - alert: UnderlayServiceAddressChanged
        expr: |-
          max by (cluster, namespace, service, old_address, new_address) (label_replace(label_replace(last_over_time(underlay_service_address_changed[10m]),
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) > 0
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "The address of Service {{ $labels.namespace }}/{{ $labels.service }} has changed from {{ $labels.old_address }} to {{ $labels.new_address }}. Clients and DNS records may still use the old one."
          runbook: docs/reference/events.md#loadbalanceraddresschanged
      # An hour: a Service that is restored from a backup gets its objects back.
      - alert: UnderlayOrphans
        expr: max by (cluster, namespace, kind) (underlay_load_balancer_orphans) > 0
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "Objects of the kind {{ $labels.kind }} whose Service is gone: {{ $value }}. They use quota, and may still serve traffic."
          runbook: docs/how-to/clean-up-after-a-cluster.md#orphaned-load-balancers-in-a-running-cluster
      # The last day, or the last fifth of the lifetime if that is shorter. cert-manager renews a certificate when a third remains.
      - alert: UnderlayCertificateExpires
        expr: |-
          min by (cluster, namespace, service, secret) (label_replace(label_replace(underlay_certificate_expiration_timestamp_seconds
            unless underlay_certificate_expiration_timestamp_seconds - time()
              > (underlay_certificate_expiration_timestamp_seconds - underlay_certificate_start_timestamp_seconds) / 5,
            "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)")) - time() < 86400
        for: 20m
        labels: {severity: critical}
        annotations:
          summary: "The certificate that the load balancer of Service {{ $labels.namespace }}/{{ $labels.service }} serves from Secret {{ $labels.secret }} has less than a day left."
          runbook: docs/how-to/troubleshoot-load-balancers.md#certificatenotused

  # Both programs.
  - name: underlay-openstack
    rules:
      # Every Warning event that is declared to mean lost traffic or data. The second term finds a Warning from before the
      # first scrape of a process. The rest leaves out what another alert reports:
      # - These reasons always raise UnderlayRoutesRemoved, UnderlayAddressPairsRemoved, UnderlaySecurityGroupsRemoved,
      #   UnderlayRoutesMissing or UnderlayRoutesContested.
      # - The others do so only in some cases. The counter does not name the object, so they match on the cluster.
      - alert: UnderlayTrafficOrDataLost
        expr: |-
          group by (cluster, namespace, job, reason, harm) (
            (increase(underlay_warnings_total{harm=~"traffic|data"}[30m]) > 0
              or last_over_time(underlay_warnings_total{harm=~"traffic|data"}[30m]) > 0
                and ignoring (reason, harm) time() - last_over_time(process_start_time_seconds[30m]) < 1800)
            unless last_over_time(underlay_warnings_total{
              reason=~"RouteRestored|AddressPair(Restored|Removed|LimitReached)|SecurityGroupRestored|ForeignNextHop|RouterDisabled"}[30m]))
            unless on (cluster, reason) label_replace(
              ALERTS{alertname="UnderlayServiceDown"} or last_over_time(ALERTS{alertname="UnderlayServiceDown", alertstate="firing"}[35m]),
              "reason", "LoadBalancerGone", "", "")
            unless on (cluster, reason) label_replace(last_over_time(underlay_service_address_changed[35m]),
              "reason", "LoadBalancerAddressChanged", "", "")
            unless on (cluster, reason) label_replace(
              ALERTS{alertname=~"Underlay(CredentialsRefused|RoutesMissing)"}
                or last_over_time(ALERTS{alertname=~"Underlay(CredentialsRefused|RoutesMissing)", alertstate="firing"}[35m]),
              "reason", "RoutesBlocked", "", "")
        for: 3m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.job }} reports lost {{ $labels.harm }}. Find the objects with: kubectl get events -A --field-selector reason={{ $labels.reason }}"
          runbook: docs/how-to/monitor.md#traffic-or-data-was-lost
      # A standby does not call OpenStack, and exports 0. A recent response means that only some services are down.
      - alert: UnderlayCloudUnreachable
        expr: |-
          max by (cluster, namespace, job) (underlay_cloud_reachable unless ignoring (name) leader_election_master_status == 0) == 0
            unless on (cluster, namespace, job) time() - underlay_cloud_last_answer_timestamp_seconds < 120
        for: 10m
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.job }} cannot reach OpenStack. Existing resources keep working, but no new ones are created."
          runbook: docs/how-to/troubleshoot-nodes-and-routes.md#check-the-connection-to-openstack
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
          runbook: docs/how-to/rotate-credentials.md#expired-or-deleted-credentials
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
          runbook: docs/how-to/troubleshoot-volumes.md#check-the-pvc-and-the-pod
