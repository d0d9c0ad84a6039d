{{- define "openstack-cinder-csi.name" -}}
  {{- .Values.nameOverride | default .Chart.Name | toString | trunc 63 | trimSuffix "-" -}}
{{- end -}}

{{/* The selectors of the workloads, which cannot be changed. */}}
{{- define "openstack-cinder-csi.selector" -}}
component: {{ last . }}
app: {{ include "openstack-cinder-csi.name" (first .) | quote }}
release: {{ quote (first .).Release.Name }}
{{- end -}}

{{- define "openstack-cinder-csi.labels" -}}
  {{- $root := first . -}}
  {{- $chart := printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" | trunc 63 | trimSuffix "-" -}}
  {{- $labels := include "openstack-cinder-csi.selector" . | fromYaml -}}
  {{- $_ := merge $labels (dict "chart" $chart "heritage" $root.Release.Service) ($root.Values.extraLabels | default dict) -}}
  {{- toYaml $labels -}}
{{- end -}}

{{/* metadata of a workload's pods, with what is written for them alone. */}}
{{- define "openstack-cinder-csi.podMetadata" -}}
  {{- $root := index . 0 -}}
  {{- $own := index . 2 -}}
  {{- $labels := include "openstack-cinder-csi.labels" (list $root (index . 1)) | fromYaml -}}
  {{- $annotations := merge (dict) ($own.podAnnotations | default dict) ($root.Values.commonAnnotations | default dict) -}}
labels:
  {{- toYaml (merge $labels ($own.podLabels | default dict)) | nindent 2 }}
  {{- with $annotations }}
annotations:
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/*
The arguments of the driver as a JSON list: its own, those for all, and those for this part. Nodes that do
not share the controller's cloud.conf get no flags for its files.
*/}}
{{- define "openstack-cinder-csi.args" -}}
  {{- $root := index . 0 -}}
  {{- $part := index . 1 -}}
  {{- $args := append (index . 2) (printf "--v=%v" $root.Values.logVerbosityLevel) -}}
  {{- range include "openstack-cinder-csi.extraArgs" (list $root "csi.plugin.extraArgs" $root.Values.csi.plugin.extraArgs) | fromJsonArray -}}
    {{- if or (eq $part "controllerPlugin") (include "openstack-cinder-csi.nodesShare" $root) (not (hasPrefix "--cloud-config=" .)) }}{{ $args = append $args . }}{{ end -}}
  {{- end -}}
  {{- $own := list $root (printf "csi.plugin.%s.extraArgs" $part) (index $root.Values.csi.plugin $part).extraArgs -}}
  {{- concat $args (include "openstack-cinder-csi.extraArgs" $own | fromJsonArray) | toJson -}}
{{- end -}}

{{/* The port at which a driver with these arguments answers: the last --http-endpoint counts. */}}
{{- define "openstack-cinder-csi.port" -}}
  {{- regexFindAll "--?http-endpoint[=\n]\\S*:[0-9]+" (join "\n" .) -1 | last | regexFind "[0-9]+$" -}}
{{- end -}}

{{- define "openstack-cinder-csi.livenessProbe" -}}
  {{- with .Values.csi.livenessprobe -}}
initialDelaySeconds: {{ .initialDelaySeconds }}
periodSeconds: {{ .periodSeconds }}
timeoutSeconds: {{ .timeoutSeconds }}
failureThreshold: {{ .failureThreshold }}
  {{- end -}}
{{- end -}}

{{/* Settings shared by both pods. */}}
{{- define "openstack-cinder-csi.placement" -}}
  {{- $root := first . -}}
  {{- $own := last . -}}
nodeSelector:
  {{- toYaml (merge (dict) ($own.nodeSelector | default dict) (dict "kubernetes.io/os" "linux")) | nindent 2 }}
  {{- with $own.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with $own.hostAliases }}
hostAliases:
  {{- toYaml . | nindent 2 }}
  {{- end }}
  {{- with $root.Values.imagePullSecrets }}
imagePullSecrets:
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end -}}

{{/* The priority class of a workload, from the root, its section of the values and the default. An empty name there means none. */}}
{{- define "openstack-cinder-csi.priorityClass" -}}
  {{- $own := (index . 1).priorityClassName -}}
  {{- kindIs "invalid" $own | ternary ((first .).Values.priorityClassName | default (last .)) $own -}}
{{- end -}}

{{/*
Sets .Installed.nodesWithoutTopology. Without topology, a node that joins gets no zone label, so a volume that requires the
label cannot be used there. Installed nodes therefore keep their topology while such a volume exists.
*/}}
{{- define "openstack-cinder-csi.planNodeTopology" -}}
  {{- $label := "topology.cinder.csi.openstack.org/zone" -}}
  {{- $without := eq (toString .Values.csi.provisioner.topology) "false" -}}
  {{- $chosen := include "openstack-cinder-csi.args" (list . "nodePlugin" list) | contains "--with-topology" -}}
  {{- if and $without (not $chosen) -}}
    {{- $nodes := lookup "apps/v1" "DaemonSet" .Release.Namespace (printf "%s-nodeplugin" (include "openstack-cinder-csi.name" .)) -}}
    {{- $flags := dig "spec" "template" "spec" "containers" list $nodes | toJson -}}
    {{- if and $nodes (ne (regexFindAll "--with-topology=\\w+" $flags -1 | last | toString) "--with-topology=false") -}}
      {{- range (lookup "v1" "PersistentVolume" "" "").items -}}
        {{- if and $without (contains $label (toJson .spec.nodeAffinity)) -}}
          {{- $without = false -}}
          {{- include "openstack-cinder-csi.note" (list $ (printf "The node plugin keeps its topology, because the PersistentVolume %s requires the node label %s. To turn it off anyway, add --with-topology=false to csi.plugin.nodePlugin.extraArgs." .metadata.name $label)) -}}
        {{- end -}}
      {{- end -}}
    {{- else if .Installed.blind -}}
      {{- include "openstack-cinder-csi.note" (list . (printf "With csi.provisioner.topology=false, new nodes do not get the label %s. If a PersistentVolume requires it, add --with-topology=true to csi.plugin.nodePlugin.extraArgs." $label)) -}}
    {{- end -}}
  {{- end -}}
  {{- $_ := set .Installed "nodesWithoutTopology" $without -}}
{{- end -}}

{{/* "true" if a container with these args and this env attaches volumes without Nova. The last --attach-mode counts. */}}
{{- define "openstack-cinder-csi.attachesDirectly" -}}
  {{- $args := join "\n" .args -}}
  {{- range .env }}{{ $args = replace (printf "$(%v)" .name) (toString .value) $args }}{{ end -}}
  {{- if regexFindAll "(?m)^--attach-mode[=\n].*" $args -1 | last | toString | regexMatch "[=\n]direct$" }}true{{ end -}}
{{- end -}}

{{/* Stops if the values or the installed pods use direct attach, because their volumes could not be attached again. */}}
{{- define "openstack-cinder-csi.checkAttachMode" -}}
  {{- $cause := "" -}}
  {{- range $part := list "controllerPlugin" "nodePlugin" -}}
    {{- $args := include "openstack-cinder-csi.args" (list $ $part list) | fromJsonArray -}}
    {{- if include "openstack-cinder-csi.attachesDirectly" (dict "args" $args "env" $.Values.csi.plugin.extraEnv) -}}
      {{- $cause = printf "--attach-mode=direct in the extra or kept arguments of csi.plugin.%s turns on" $part -}}
    {{- end -}}
  {{- end -}}
  {{- if and .Installed.other (eq (toString .Values.keepInstalled) "true") -}}
    {{- range list .Installed.workload .Installed.nodes | compact -}}
      {{- $driver := include "openstack-cinder-csi.named" (list .spec.template.spec.containers "cinder-csi-plugin") | fromJson -}}
      {{- if include "openstack-cinder-csi.attachesDirectly" $driver }}{{ $cause = printf "%s uses with --attach-mode=direct" .metadata.name }}{{ end -}}
    {{- end -}}
  {{- end -}}
  {{- if eq (toString .Values.csi.osbrickSidecar.enabled) "true" }}{{ $cause = "csi.osbrickSidecar.enabled turns on" }}{{ end -}}
  {{- with $cause -}}
    {{- fail (printf "\n\nUnderlay does not support direct attach, which %s. Use the chart of kubernetes/cloud-provider-openstack for the CSI driver. To move only the cloud controller manager, upgrade only its chart, or run underlay migrate --only ccm.\n" .) -}}
  {{- end -}}
{{- end -}}
