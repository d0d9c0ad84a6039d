{{/* The values that would give the pods what the installed ones have, as JSON. What this chart adds anyway is left out. */}}
{{- define "openstack-cinder-csi.installedValues" -}}
  {{- $workload := .Installed.workload -}}
  {{- $pod := $workload.spec.template.spec -}}
  {{- $driver := include "openstack-cinder-csi.named" (list $pod.containers "cinder-csi-plugin") | fromJson -}}
  {{- $source := include "openstack-cinder-csi.installedSource" (list . $pod $driver) | fromJson -}}
  {{- $plugin := pick $source "volumes" "volumeMounts" -}}
  {{- $csi := include "openstack-cinder-csi.installedSidecars" (list . $pod) | fromJson -}}
  {{- $_ := set $csi "plugin" $plugin -}}
  {{- $values := dict "csi" $csi "secret" $source.secret "imagePullSecrets" $pod.imagePullSecrets -}}
  {{- $_ = set $values "storageClass" (include "openstack-cinder-csi.installedClasses" . | fromJson) -}}
  {{- $name := trimSuffix "-controllerplugin" $workload.metadata.name -}}
  {{- if ne $name .Chart.Name }}{{ $_ = set $values "nameOverride" $name }}{{ end -}}
  {{- if has "--pvc-annotations" ($driver.args | default list) }}{{ $_ = set $values "pvcAnnotations" true }}{{ end -}}

  {{- $env := list -}}
  {{- range $driver.env -}}
    {{- if include "openstack-cinder-csi.named" (list $.Values.csi.plugin.extraEnv .name) | fromJson -}}
      {{- $env = append $env . -}}
    {{- else if and (eq .name "CLUSTER_NAME") .value -}}
      {{- $_ = set $values "clusterID" .value -}}
    {{- else if not (has .name (list "CLOUD_CONFIG" "CSI_ENDPOINT" "NODE_ID" "NODE_CLOUD_CONF")) -}}
      {{- $env = append $env . -}}
    {{- end -}}
  {{- end -}}
  {{- $_ = set $plugin "extraEnv" $env -}}
  {{- $port := (include "openstack-cinder-csi.named" (list $driver.ports "http") | fromJson).containerPort | default 9808 | int -}}
  {{- if and (ne $port 9808) (has (printf "--http-endpoint=:%d" $port) ($driver.args | default list)) -}}
    {{- $_ = set $plugin "httpEndpoint" (dict "enabled" true "port" $port) -}}
  {{- end -}}
  {{- if .Installed.other -}}
    {{- $_ = set $plugin "resources" $driver.resources -}}
    {{- $_ = set $values "extraRules" (include "openstack-cinder-csi.installedRules" . | fromJson) -}}
  {{- end -}}

  {{- $_ = set $plugin "controllerPlugin" (include "openstack-cinder-csi.installedController" . | fromJson) -}}
  {{- with .Installed.nodes -}}
    {{- $nodes := include "openstack-cinder-csi.installedPod" (list $ . "nodePlugin") | fromJson -}}
    {{- $_ = set $nodes "dnsPolicy" (.spec.template.spec.dnsPolicy | eq "ClusterFirst" | ternary "Default" .spec.template.spec.dnsPolicy) -}}
    {{- with include "openstack-cinder-csi.named" (list .spec.template.spec.volumes "kubelet-dir") | fromJson | dig "hostPath" "path" "" -}}
      {{- $_ = set $nodes "kubeletDir" . -}}
    {{- end -}}
    {{- $_ = set $plugin "nodePlugin" $nodes -}}
  {{- end -}}
  {{- include "openstack-cinder-csi.resolveOverlaps" (list . $values) -}}
  {{- /* The installed arguments include those of csi.plugin.extraArgs. */ -}}
  {{- if .Values.csi.plugin.extraArgs -}}
    {{- range pick $plugin "controllerPlugin" "nodePlugin" }}{{ $_ = unset . "extraArgs" }}{{ end -}}
  {{- end -}}
  {{- toJson $values -}}
{{- end -}}

{{/*
Corrects what earlier charts recorded in underlay/kept-values. Those up to 0.8.0 recorded two kinds of values that only the
user may set: the tags of mirrored sidecars, and sharedCloudConfig.
*/}}
{{- define "openstack-cinder-csi.correctKeptValues" -}}
  {{- with dig "metadata" "annotations" "underlay/kept-values" "" .Installed.workload -}}
    {{- $kept := fromJson . -}}
    {{- $_ := unset (dig "csi" "plugin" "nodePlugin" dict $kept) "sharedCloudConfig" -}}
    {{- range list "provisioner" "attacher" "resizer" "snapshotter" }}{{ $_ = unset (dig "csi" . "image" dict $kept) "tag" }}{{ end -}}
    {{- with $kept.storageClass }}{{ include "openstack-cinder-csi.correctKeptClasses" (list $ .) }}{{ end -}}
    {{- include "openstack-cinder-csi.resolveOverlaps" (list $ $kept) -}}
    {{- $_ = set $.Installed.workload.metadata.annotations "underlay/kept-values" (toJson $kept) -}}
  {{- end -}}
{{- end -}}

{{/* Changes kept values in place so that none overrides another value that the user sets, from the root and the kept values. */}}
{{- define "openstack-cinder-csi.resolveOverlaps" -}}
  {{- $set := (first .).Values -}}
  {{- $kept := last . -}}
  {{- $controller := dig "csi" "plugin" "controllerPlugin" dict $kept -}}
  {{- $nodes := dig "csi" "plugin" "nodePlugin" dict $kept -}}
  {{- if $set.priorityClassName }}{{ range list $controller $nodes }}{{ $_ := unset . "priorityClassName" }}{{ end }}{{ end -}}
  {{- /* Charts up to 0.9.0 recorded the class of the controller as that of all pods. */ -}}
  {{- if eq (toString $kept.priorityClassName) (toString $set.csi.plugin.controllerPlugin.priorityClassName) }}{{ $_ := unset $kept "priorityClassName" }}{{ end -}}

  {{- /* Since 2.36.3, the other chart writes csi.provisioner.topology before the extra arguments of both workloads. */ -}}
  {{- $flag := $controller.extraArgs | default list | first | toString -}}
  {{- $inBoth := eq $flag ($nodes.extraArgs | default list | first | toString) -}}
  {{- $isValue := or (eq $flag "--with-topology=true") (and (eq $flag "--with-topology=false") $inBoth) -}}
  {{- if and $isValue (not (hasKey (dig "csi" "provisioner" dict $kept) "topology")) -}}
    {{- $_ := set $controller "extraArgs" (rest $controller.extraArgs) -}}
    {{- if $inBoth }}{{ $_ = set $nodes "extraArgs" (rest $nodes.extraArgs) }}{{ end -}}
    {{- if hasSuffix "false" $flag }}{{ $_ = set $kept.csi "provisioner" (set ($kept.csi.provisioner | default dict) "topology" false) }}{{ end -}}
  {{- end -}}
{{- end -}}

{{/* Where the installed controller has its cloud.conf, and its other volumes. */}}
{{- define "openstack-cinder-csi.installedSource" -}}
  {{- $root := index . 0 -}}
  {{- $pod := index . 1 -}}
  {{- $driver := index . 2 -}}
  {{- $volume := include "openstack-cinder-csi.named" (list $pod.volumes "cloud-config") | fromJson -}}
  {{- $ofValues := include "openstack-cinder-csi.named" (list $root.Values.csi.plugin.volumes "cloud-config") | fromJson -}}
  {{- $ofChart := and (or $volume.secret $volume.hostPath) (not $ofValues) -}}
  {{- $secret := dict -}}
  {{- if not $volume -}}
    {{- $secret = dict "hostMount" false -}}
  {{- else if and $ofChart $volume.secret -}}
    {{- $secret = dict "enabled" true "name" (eq $volume.secret.secretName "cloud-config" | ternary "" $volume.secret.secretName) -}}
  {{- else if $ofChart -}}
    {{- $secret = dict "hostPath" (eq $volume.hostPath.path "/etc/config" | ternary "" $volume.hostPath.path) -}}
  {{- end -}}

  {{- /* Charts before 2.33 had the file in /etc/kubernetes, and those before 2.2 called it cloud-config. */ -}}
  {{- $path := (include "openstack-cinder-csi.named" (list $driver.env "CLOUD_CONFIG") | fromJson).value | default "" -}}
  {{- if regexMatch "^/etc/(config|kubernetes)/" $path }}{{ $_ := set $secret "filename" (regexReplaceAll "^/etc/[a-z]+/" $path "") }}{{ end -}}
  {{- $holder := dict "name" "" "mountPath" "" -}}
  {{- $mounts := ($root.Files.Get "files/values.yaml" | fromYaml).csi.plugin.volumeMounts -}}
  {{- range $driver.volumeMounts -}}
    {{- if and (hasPrefix .mountPath $path) (gt (len .mountPath) (len $holder.mountPath)) }}{{ $holder = . }}{{ end -}}
    {{- $standard := and $ofChart (eq .name "cloud-config") (has .mountPath (list "/etc/config" "/etc/kubernetes")) -}}
    {{- if not (or $standard (eq .name "socket-dir") (has . $mounts)) -}}
      {{- $mounts = include "openstack-cinder-csi.join" (list $mounts (list .) "mountPath") | fromJsonArray -}}
    {{- end -}}
  {{- end -}}
  {{- $moves := and $ofChart (eq $holder.name "cloud-config") (hasKey $secret "filename") -}}
  {{- if and $path (not $moves) (not (hasPrefix "/etc/config/" $path)) }}{{ $_ := set $secret "path" $path }}{{ end -}}

  {{- $volumes := list -}}
  {{- range $pod.volumes -}}
    {{- /* The API server adds an empty type, which would make the default look like another value. */ -}}
    {{- if and .hostPath (not (dig "hostPath" "type" "" .)) }}{{ $_ := unset .hostPath "type" }}{{ end -}}
    {{- if not (or (eq .name "socket-dir") (and $ofChart (eq .name "cloud-config"))) }}{{ $volumes = append $volumes . }}{{ end -}}
  {{- end -}}
  {{- toJson (dict "secret" $secret "volumes" $volumes "volumeMounts" $mounts) -}}
{{- end -}}

{{/* What the pods of the controller and of the nodes have in common, from the root, the workload and its section. */}}
{{- define "openstack-cinder-csi.installedPod" -}}
  {{- $root := index . 0 -}}
  {{- $template := (index . 1).spec.template -}}
  {{- $pod := $template.spec -}}
  {{- $values := include "openstack-cinder-csi.podValues" (list $template $root.Values.extraLabels $root.Values.commonAnnotations) | fromJson -}}
  {{- $_ := set $values "hostAliases" $pod.hostAliases -}}
  {{- $priority := eq (index . 2) "nodePlugin" | ternary "system-node-critical" "system-cluster-critical" -}}
  {{- if ne (toString $pod.priorityClassName) $priority }}{{ $_ = set $values "priorityClassName" $pod.priorityClassName }}{{ end -}}
  {{- $_ = set $values "nodeSelector" (omit ($pod.nodeSelector | default dict) "kubernetes.io/os") -}}
  {{- $tolerations := (index ($root.Files.Get "files/values.yaml" | fromYaml).csi.plugin (index . 2)).tolerations -}}
  {{- $_ = set $values "tolerations" (concat $tolerations ($pod.tolerations | default list) | uniq) -}}
  {{- if or $root.Installed.other (dig "affinity" "nodeAffinity" "" $pod) }}{{ $_ = set $values "affinity" $pod.affinity }}{{ end -}}
  {{- if $root.Installed.other -}}
    {{- $_ = set $values "podSecurityContext" $pod.securityContext -}}
    {{- $_ = set $values "extraArgs" (include "openstack-cinder-csi.addedArgs" (include "openstack-cinder-csi.named" (list $pod.containers "cinder-csi-plugin") | fromJson) | fromJsonArray) -}}
  {{- end -}}
  {{- toJson $values -}}
{{- end -}}

{{/* The arguments of a container that no version of the other chart wrote by itself, as JSON. */}}
{{- define "openstack-cinder-csi.addedArgs" -}}
  {{- $args := list -}}
  {{- $given := "^(/bin/.*|-v=.*|--(endpoint|cloud-config|cluster|nodeid|csi-address)=\\$\\(.*|--(endpoint|timeout|csiTimeout|leader-election|provide-\\w+-service|handle-volume-inuse-error)=.*|--http-endpoint=:[0-9]+|--default-fstype=ext4|--feature-gates=Topology=\\w+|--extra-create-metadata|--pvc-annotations)$" -}}
  {{- range .args }}{{ if not (regexMatch $given .) }}{{ $args = append $args . }}{{ end }}{{ end -}}
  {{- toJson $args -}}
{{- end -}}

{{- define "openstack-cinder-csi.installedController" -}}
  {{- $workload := .Installed.workload -}}
  {{- $values := include "openstack-cinder-csi.installedPod" (list . $workload "controllerPlugin") | fromJson -}}
  {{- if gt (int $workload.spec.replicas) 2 }}{{ $_ := set $values "replicas" $workload.spec.replicas }}{{ end -}}
  {{- /* A single pod stayed until its successor was ready. */ -}}
  {{- if and $workload.spec.strategy (eq (toString .Values.csi.plugin.controllerPlugin.replicas) "1") -}}
    {{- $_ := set $values "strategy" $workload.spec.strategy -}}
  {{- end -}}
  {{- /* With two budgets Kubernetes evicts no pod, and the other chart has none. */ -}}
  {{- if .Installed.other -}}
    {{- range (lookup "policy/v1" "PodDisruptionBudget" .Release.Namespace "").items -}}
      {{- $selector := dig "spec" "selector" "matchLabels" dict . -}}
      {{- $labels := $workload.spec.template.metadata.labels -}}
      {{- if and $selector (deepEqual (merge (dict) $selector $labels) $labels) }}{{ $_ := set $values "podDisruptionBudget" (dict "enabled" false) }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $values -}}
{{- end -}}

{{/* The installed sidecars. A mirror is kept because the nodes may reach no other registry, but its outdated tag is not. */}}
{{- define "openstack-cinder-csi.installedSidecars" -}}
  {{- $root := first . -}}
  {{- $sidecars := dict -}}
  {{- range $name := list "provisioner" "attacher" "resizer" "snapshotter" -}}
    {{- with include "openstack-cinder-csi.named" (list (last $).containers (print "csi-" $name)) | fromJson -}}
      {{- $values := dict -}}
      {{- $repository := regexReplaceAll ":[^/]*$" .image "" -}}
      {{- $named := (index $root.Values.csi $name).image.repository -}}
      {{- if and (ne $repository .image) (not (include "openstack-cinder-csi.public" $repository)) (or (eq $named $repository) (include "openstack-cinder-csi.public" $named)) -}}
        {{- $_ := set $values "image" (dict "repository" $repository) -}}
      {{- end -}}
      {{- $env := list }}{{ range .env }}{{ if ne .name "ADDRESS" }}{{ $env = append $env . }}{{ end }}{{ end -}}
      {{- $_ := set $values "extraEnv" $env -}}
      {{- if has "--feature-gates=Topology=false" (.args | default list) }}{{ $_ = set $values "topology" false }}{{ end -}}
      {{- if $root.Installed.other -}}
        {{- $_ = set $values "extraArgs" (include "openstack-cinder-csi.addedArgs" . | fromJsonArray) -}}
        {{- $_ = set $values "resources" .resources -}}
      {{- end -}}
      {{- $_ = set $sidecars $name $values -}}
    {{- end -}}
  {{- end -}}
  {{- /* With csi.snapshotter.enabled=false, the other chart has neither the sidecar nor its role. */ -}}
  {{- if not (or $sidecars.snapshotter (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" "csi-snapshotter-role")) -}}
    {{- $_ := set $sidecars "snapshotter" (dict "enabled" false) -}}
  {{- end -}}
  {{- toJson $sidecars -}}
{{- end -}}

{{/* The rules of the other chart's roles: its pods run until the last one is replaced, and others may be bound to them. */}}
{{- define "openstack-cinder-csi.installedRules" -}}
  {{- $roles := dict -}}
  {{- range $name := list "attacher" "provisioner" "resizer" "snapshotter" "nodeplugin" -}}
    {{- $ofValues := dig $name "extraRbac" list $.Values.csi | default list -}}
    {{- range (lookup "rbac.authorization.k8s.io/v1" "ClusterRole" "" (printf "csi-%s-role" $name)).rules -}}
      {{- if not (has . $ofValues) }}{{ $_ := set $roles $name (append (get $roles $name | default list) .) }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $roles -}}
{{- end -}}

{{/* Charts 1.3 to 2.25 could run the cluster's snapshot controller. This one cannot, and snapshots would stop without a word. */}}
{{- define "openstack-cinder-csi.checkSnapshotController" -}}
  {{- $value := .Values.csi.snapshotController -}}
  {{- $enabled := kindIs "map" $value | ternary $value dict | dig "enabled" "" | toString -}}
  {{- $advice := "This chart has no snapshot controller: install that of kubernetes-csi/external-snapshotter" -}}
  {{- if and .Installed.other (ne $enabled "false") -}}
    {{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-snapshot-controller" (include "openstack-cinder-csi.name" .)) -}}
      {{- fail (printf "\n\nThe upgrade would delete the StatefulSet %s. %s, and set csi.snapshotController.enabled=false.\n" .metadata.name $advice) -}}
    {{- end -}}
  {{- else if and .Installed.blind (eq $enabled "true") -}}
    {{- include "openstack-cinder-csi.note" (list . (print $advice ".")) -}}
  {{- end -}}
{{- end -}}
