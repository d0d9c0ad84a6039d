{{/* The values that would give the pods what the installed ones have, as JSON. What this chart adds anyway is left out. */}}
{{- define "openstack-cloud-controller-manager.installedValues" -}}
  {{- $workload := .Installed.workload -}}
  {{- $pod := $workload.spec.template.spec -}}
  {{- $container := include "openstack-cloud-controller-manager.named" (list $pod.containers "openstack-cloud-controller-manager") | fromJson -}}
  {{- $values := include "openstack-cloud-controller-manager.podValues" (list $workload.spec.template dict .Values.commonAnnotations) | fromJson -}}
  {{- $_ := merge $values (pick $pod "hostAliases" "imagePullSecrets") (pick $container "readinessProbe") -}}
  {{- range list "openstack-cloud-controller-manager.installedPlacement" "openstack-cloud-controller-manager.installedProgram" "openstack-cloud-controller-manager.installedRights" -}}
    {{- range $name, $value := include . (list $ $pod $container) | fromJson }}{{ $_ = set $values $name $value }}{{ end -}}
  {{- end -}}
  {{- $_ = set $values "extraInitContainers" $pod.initContainers -}}
  {{- if ne $workload.metadata.name .Chart.Name }}{{ $_ = set $values "nameOverride" $workload.metadata.name }}{{ end -}}
  {{- /* On the host's network ClusterFirst is the same as Default. */ -}}
  {{- if or (ne $pod.dnsPolicy "ClusterFirst") (not $pod.hostNetwork) }}{{ $_ = set $values "dnsPolicy" $pod.dnsPolicy }}{{ end -}}
  {{- if not $pod.hostNetwork }}{{ $_ = set $values "hostNetwork" false }}{{ end -}}

  {{- $volumes := list -}}
  {{- $mounts := list -}}
  {{- range $pod.volumes }}{{ if ne .name "cloud-config-volume" }}{{ $volumes = append $volumes . }}{{ end }}{{ end -}}
  {{- range $container.volumeMounts }}{{ if ne .name "cloud-config-volume" }}{{ $mounts = append $mounts . }}{{ end }}{{ end -}}
  {{- $_ = set $values "extraVolumes" $volumes -}}
  {{- $_ = set $values "extraVolumeMounts" $mounts -}}
  {{- $name := include "openstack-cloud-controller-manager.named" (list $pod.volumes "cloud-config-volume") | fromJson | dig "secret" "secretName" "" -}}
  {{- $_ = set $values "secret" (empty $name | ternary (dict "enabled" false) (dict "enabled" true "name" $name)) -}}

  {{- /* Files of the host may be readable only by the user that the pods had. That of the other image is root. */ -}}
  {{- if ne (dig "securityContext" "runAsUser" 0 $pod | int64) 65532 -}}
    {{- $_ = set $values "podSecurityContext" ($pod.securityContext | default (dict "runAsUser" 0)) -}}
  {{- end -}}
  {{- if .Installed.other }}{{ $_ = merge $values (pick $container "resources" "securityContext" "livenessProbe") }}{{ end -}}
  {{- toJson $values -}}
{{- end -}}

{{/* The nodes of the installed pods. Charts before 2.29 ran them wherever taints allowed. */}}
{{- define "openstack-cloud-controller-manager.installedPlacement" -}}
  {{- $root := index . 0 -}}
  {{- $pod := index . 1 -}}
  {{- $role := "node-role.kubernetes.io/control-plane" -}}
  {{- $selector := $pod.nodeSelector | default dict -}}
  {{- $affinity := dig "affinity" "nodeAffinity" dict $pod -}}
  {{- $values := dict -}}
  {{- /* Helm leaves an affinity that was added by hand if this chart has none. */ -}}
  {{- if and $root.Installed.other $pod.affinity (not (include "openstack-cloud-controller-manager.byHand" (list $root.Installed.workload "affinity"))) -}}
    {{- $_ := set $values "affinity" $pod.affinity -}}
  {{- end -}}
  {{- if or (omit $selector $role) $affinity }}{{ $_ := set $values "nodeSelector" $selector }}{{ end -}}
  {{- $required := or (hasKey $selector $role) (and (not $root.Installed.other) (contains $role (toJson $affinity))) -}}
  {{- if and (kindIs "invalid" (index $root.Values.nodeSelector $role)) (or (not $required) (and $root.Installed.other $affinity)) -}}
    {{- $_ := set $values "controlPlaneOnly" false -}}
  {{- end -}}

  {{- $tolerations := ($root.Files.Get "files/values.yaml" | fromYaml).tolerations -}}
  {{- $any := list }}{{ range $tolerations }}{{ $any = append $any .key }}{{ end -}}
  {{- $lifted := list "node.cloudprovider.kubernetes.io/uninitialized" "node.kubernetes.io/network-unavailable" "node.kubernetes.io/not-ready" "node.cloudprovider.kubernetes.io/shutdown" -}}
  {{- range $pod.tolerations -}}
    {{- if not (or (has .key $any) (and (has .key $lifted) (eq (toString .effect) "NoSchedule"))) }}{{ $tolerations = append $tolerations . }}{{ end -}}
  {{- end -}}
  {{- $_ := set $values "tolerations" $tolerations -}}
  {{- if ne (toString $pod.priorityClassName) "system-cluster-critical" }}{{ $_ = set $values "priorityClassName" $pod.priorityClassName }}{{ end -}}
  {{- toJson $values -}}
{{- end -}}

{{/* The arguments and the environment of the installed pods, without those that the values give them anyway. */}}
{{- define "openstack-cloud-controller-manager.installedProgram" -}}
  {{- $root := index . 0 -}}
  {{- $container := index . 2 -}}
  {{- $values := dict -}}
  {{- $service := lookup "v1" "Service" $root.Release.Namespace $root.Installed.workload.metadata.name -}}
  {{- $monitored := and $service (include "openstack-cloud-controller-manager.owns" (list $root $service)) -}}
  {{- if $monitored }}{{ $_ := set $values "serviceMonitor" (dict "enabled" true) }}{{ end -}}

  {{- $given := list "/bin/.*" "--v=.*" "--cloud-config=\\$\\(CLOUD_CONFIG\\)" "--cluster-name=\\$\\(CLUSTER_NAME\\)" "--cloud-provider=openstack" "--use-service-account-credentials=.*" "--address=.*" "--bind-address=127\\.0\\.0\\.1" -}}
  {{- if $monitored }}{{ $given = append $given "--bind-address=0\\.0\\.0\\.0" }}{{ end -}}
  {{- if $root.Values.cluster.cidr }}{{ $given = concat $given (list "--cluster-cidr=.*" "--configure-cloud-routes=.*") }}{{ end -}}
  {{- if $root.Values.cluster.allowCIDR }}{{ $given = append $given "--allow-cluster-cidr=.*" }}{{ end -}}
  {{- $args := list -}}
  {{- range $container.args -}}
    {{- if and (hasPrefix "--controllers=" .) (not (hasKey $values "enabledControllers")) -}}
      {{- $_ := set $values "enabledControllers" (trimPrefix "--controllers=" . | splitList "," | compact) -}}
    {{- else if hasPrefix "--cloud-check-bind-address=" . -}}
      {{- $_ := set $values "cloudCheckAddress" (trimPrefix "--cloud-check-bind-address=" .) -}}
    {{- else if and $monitored (eq . "--authorization-always-allow-paths=/metrics") -}}
      {{- $_ := set $values.serviceMonitor "anonymous" true -}}
    {{- else if not (regexMatch (join "|" $given | printf "^(%s)$") .) -}}
      {{- $args = append $args . -}}
    {{- end -}}
  {{- end -}}
  {{- $_ := set $values "controllerExtraArgs" $args -}}

  {{- $env := list -}}
  {{- range $container.env -}}
    {{- $standard := or (eq (print .name "=" .value) "CLOUD_CONFIG=/etc/config/cloud.conf") (and (eq .name "GOMEMLIMIT") (not $root.Installed.other)) -}}
    {{- if include "openstack-cloud-controller-manager.named" (list $root.Values.extraEnv .name) | fromJson -}}
      {{- $env = append $env . -}}
    {{- else if and (eq .name "CLUSTER_NAME") .value -}}
      {{- $_ = set $values "cluster" (dict "name" .value) -}}
    {{- else if eq (print .name "=" .value) "OS_CCM_REGIONAL=true" -}}
      {{- $_ = set $values "regionalProviderIDs" true -}}
    {{- else if not $standard -}}
      {{- $env = append $env . -}}
    {{- end -}}
  {{- end -}}
  {{- $_ = set $values "extraEnv" $env -}}
  {{- toJson $values -}}
{{- end -}}

{{/*
The account of the installed pods, and the role of the other chart with its rules: its pods run until
the last one is replaced, and others may be bound to it.
*/}}
{{- define "openstack-cloud-controller-manager.installedRights" -}}
  {{- $root := index . 0 -}}
  {{- $account := (index . 1).serviceAccountName | default "default" -}}
  {{- $values := dict -}}
  {{- if ne $account "cloud-controller-manager" }}{{ $_ := set $values "serviceAccountName" $account }}{{ end -}}
  {{- if $root.Installed.other -}}
    {{- $subject := dict "kind" "ServiceAccount" "name" $account "namespace" $root.Release.Namespace -}}
    {{- $names := list "system:cloud-controller-manager" "system:openstack-cloud-controller-manager" -}}
    {{- range (lookup "rbac.authorization.k8s.io/v1" "ClusterRoleBinding" "" "").items -}}
      {{- /* Objects that Argo CD applied have no marks of Helm. */ -}}
      {{- $ours := or (include "openstack-cloud-controller-manager.owns" (list $root .)) (and $root.Release.IsInstall (has .metadata.name $names)) -}}
      {{- if and $ours (eq .metadata.name .roleRef.name) (has $subject (.subjects | default list)) -}}
        {{- if ne .roleRef.name (first $names) }}{{ $_ := set $values "clusterRoleName" .roleRef.name }}{{ end -}}
        {{- $_ := set $values "extraRules" (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" .roleRef.name).rules -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $values -}}
{{- end -}}

{{/* Stops where a value that an early version of the other chart ignored would now take something from the pods. */}}
{{- define "openstack-cloud-controller-manager.checkMove" -}}
  {{- $pod := .Installed.workload.spec.template.spec -}}
  {{- $otherwise := "If the change is meant, set keepInstalled=false." -}}
  {{- if and (not (contains "--cluster-name" (toJson $pod.containers))) (ne .Values.cluster.name "kubernetes") -}}
    {{- fail (printf "\n\nThe installed pods have the cluster name kubernetes, which is part of the names of their load balancers. Set cluster.name=kubernetes. %s\n" $otherwise) -}}
  {{- end -}}
  {{- $volume := "cloud-config-volume" -}}
  {{- $mounted := or (eq (toString .Values.secret.enabled) "true") (include "openstack-cloud-controller-manager.named" (list .Values.extraVolumes $volume) | fromJson) -}}
  {{- if and (include "openstack-cloud-controller-manager.named" (list $pod.volumes $volume) | fromJson) (not $mounted) -}}
    {{- fail (printf "\n\nThe installed pods read cloud.conf from a Secret. Set secret.enabled=true. %s\n" $otherwise) -}}
  {{- end -}}
  {{- if ne .Values.serviceAccountName (toString $pod.serviceAccountName) -}}
    {{- include "openstack-cloud-controller-manager.note" (list . (printf "serviceAccountName moves the pods from the account %s to %s. Rights that were bound to the first do not follow." $pod.serviceAccountName .Values.serviceAccountName)) -}}
  {{- end -}}
{{- end -}}

{{/* Notes where the other chart's defaults for DNS and for metrics differ from this one's. */}}
{{- define "openstack-cloud-controller-manager.noteDefaults" -}}
  {{- $inherited := eq (toString .Installed.kept.dnsPolicy) "ClusterFirstWithHostNet" -}}
  {{- if and $inherited (eq .Values.dnsPolicy "ClusterFirstWithHostNet") (eq (toString .Values.hostNetwork) "true") -}}
    {{- include "openstack-cloud-controller-manager.note" (list . "The pods keep dnsPolicy ClusterFirstWithHostNet, so they need CoreDNS, which cannot start on a node until they have initialized it. If the nodes can resolve the OpenStack host names, set dnsPolicy=ClusterFirst to avoid this deadlock. See docs/how-to/troubleshoot-the-installation.md#dial-tcp-lookup-keystone-no-such-host.") -}}
  {{- end -}}
  {{- $monitor := .Values.serviceMonitor -}}
  {{- $isNew := or .Installed.other (not .Installed.workload) -}}
  {{- if and $isNew (eq (toString $monitor.enabled) "true") (not $monitor.authorization) (not (include "openstack-cloud-controller-manager.metricsAreOpen" .)) -}}
    {{- include "openstack-cloud-controller-manager.note" (list . "The ServiceMonitor uses a token file, which Grafana Alloy and hardened Prometheus operators reject. For those, set serviceMonitor.authorization, or serve /metrics without a token with serviceMonitor.anonymous=true.") -}}
  {{- end -}}
{{- end -}}
