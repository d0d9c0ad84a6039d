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
  {{- if ne (toString $pod.priorityClassName) "system-cluster-critical" }}{{ $_ = set $values "priorityClassName" $pod.priorityClassName }}{{ end -}}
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
  {{- toJson $values -}}
{{- end -}}

{{/*
Removes two kinds of values that charts up to 0.8.0 recorded in underlay/kept-values, and that only the user may set: the
tags of mirrored sidecars, and sharedCloudConfig.
*/}}
{{- define "openstack-cinder-csi.dropUnsafeKeptValues" -}}
  {{- with dig "metadata" "annotations" "underlay/kept-values" "" .Installed.workload -}}
    {{- $kept := fromJson . -}}
    {{- $_ := unset (dig "csi" "plugin" "nodePlugin" dict $kept) "sharedCloudConfig" -}}
    {{- range list "provisioner" "attacher" "resizer" "snapshotter" }}{{ $_ = unset (dig "csi" . "image" dict $kept) "tag" }}{{ end -}}
    {{- $_ = set $.Installed.workload.metadata.annotations "underlay/kept-values" (toJson $kept) -}}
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
  {{- $_ = set $values "nodeSelector" (omit ($pod.nodeSelector | default dict) "kubernetes.io/os") -}}
  {{- $tolerations := (index ($root.Files.Get "files/values.yaml" | fromYaml).csi.plugin (index . 2)).tolerations -}}
  {{- $_ = set $values "tolerations" (concat $tolerations ($pod.tolerations | default list) | uniq) -}}
  {{- if or $root.Installed.other (dig "affinity" "nodeAffinity" "" $pod) }}{{ $_ = set $values "affinity" $pod.affinity }}{{ end -}}
  {{- if $root.Installed.other -}}
    {{- $_ = set $values "podSecurityContext" $pod.securityContext -}}
    {{- if not $root.Values.csi.plugin.extraArgs -}}
      {{- $_ = set $values "extraArgs" (include "openstack-cinder-csi.addedArgs" (include "openstack-cinder-csi.named" (list $pod.containers "cinder-csi-plugin") | fromJson) | fromJsonArray) -}}
    {{- end -}}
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

{{/* The classes of the installed release. Claims name them, so none may go. */}}
{{- define "openstack-cinder-csi.installedClasses" -}}
  {{- $mark := "storageclass.kubernetes.io/is-default-class" -}}
  {{- $values := dict "enabled" false -}}
  {{- $custom := list -}}
  {{- $classes := (lookup "storage.k8s.io/v1" "StorageClass" "" "").items | default list -}}
  {{- if and .Installed.other (.Capabilities.APIVersions.Has "snapshot.storage.k8s.io/v1/VolumeSnapshotClass") -}}
    {{- $classes = concat $classes ((lookup "snapshot.storage.k8s.io/v1" "VolumeSnapshotClass" "" "").items | default list) -}}
  {{- end -}}
  {{- range $classes -}}
    {{- $owned := include "openstack-cinder-csi.owns" (list $ .) -}}
    {{- $annotations := omit (.metadata.annotations | default dict) "meta.helm.sh/release-name" "meta.helm.sh/release-namespace" "kubectl.kubernetes.io/last-applied-configuration" -}}
    {{- /* Who made a class the default by hand will take that back by hand. */ -}}
    {{- if include "openstack-cinder-csi.byHand" (list . $mark) }}{{ $_ := unset $annotations $mark }}{{ end -}}
    {{- if and (regexMatch "^csi-cinder-sc-(delete|retain)$" .metadata.name) (or $owned $.Release.IsInstall) (not .parameters) (eq (toString .volumeBindingMode) "Immediate") -}}
      {{- $_ := set $values "enabled" true -}}
      {{- $_ = set $values (trimPrefix "csi-cinder-sc-" .metadata.name) (dict "isDefault" (eq (get $annotations $mark) "true") "allowVolumeExpansion" (eq (toString .allowVolumeExpansion) "true")) -}}
    {{- else if $owned -}}
      {{- $metadata := dict "name" .metadata.name "labels" .metadata.labels "annotations" $annotations -}}
      {{- $custom = append $custom (toYaml (set (omit . "metadata") "metadata" $metadata)) -}}
    {{- end -}}
  {{- end -}}
  {{- /* Without either kind of class there is nothing to keep, and nothing that the chart's own would meet. */ -}}
  {{- if not (or $values.enabled (regexMatch "\"csi-cinder-sc-(delete|retain)\"" (toJson $classes))) }}{{ $_ := unset $values "enabled" }}{{ end -}}
  {{- $_ := set $values "custom" (join "\n---\n" $custom) -}}
  {{- toJson $values -}}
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
