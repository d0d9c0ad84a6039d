{{/*
The sidecars that run, with their arguments, as a JSON list. The metadata tell a volume's claim, for
--pvc-annotations and events. The attacher lists all volumes of the project when it compares, other clusters'
too, so it does that seldom.
*/}}
{{- define "openstack-cinder-csi.sidecars" -}}
  {{- $sidecars := list
    (dict "name" "provisioner" "args" (list "--default-fstype=ext4" "--extra-create-metadata"))
    (dict "name" "attacher" "args" (list "--reconcile-sync=10m"))
    (dict "name" "resizer" "args" (list "--handle-volume-inuse-error=false")) -}}
  {{- if ne (toString .Values.csi.snapshotter.enabled) "false" -}}
    {{- $sidecars = append $sidecars (dict "name" "snapshotter" "args" (list "--extra-create-metadata")) -}}
  {{- end -}}
  {{- range $sidecars -}}
    {{- $args := list "--csi-address=/csi/csi.sock" "--leader-election" (printf "--timeout=%v" $.Values.timeout) (printf "--v=%v" $.Values.logVerbosityLevel) -}}
    {{- /* The default is 5m. A volume that moves waits for the attacher twice. Early snapshotters lack the flag. */ -}}
    {{- $early := and (eq .name "snapshotter") (has (include "openstack-cinder-csi.minorVersion" (list $ .name)) (list "4.0" "4.1")) -}}
    {{- if not $early }}{{ $args = append $args (print "--retry-interval-max=" (eq .name "attacher" | ternary "15s" "30s")) }}{{ end -}}
    {{- /* By default a sidecar elects in the namespace of its pod, which the workload cluster may not have. */ -}}
    {{- if $.Values.hosted.cluster }}{{ $args = concat $args (list "--kubeconfig=/etc/workload/kubeconfig" "--leader-election-namespace=kube-system") }}{{ end -}}
    {{- $extra := include "openstack-cinder-csi.extraArgs" (list $ (printf "csi.%s.extraArgs" .name) (index $.Values.csi .name).extraArgs) | fromJsonArray -}}
    {{- $extra = include "openstack-cinder-csi.withoutRemovedGate" (list $ .name $extra) | fromJsonArray -}}
    {{- $throughput := include "openstack-cinder-csi.throughputArgs" (list $ .name $extra) | fromJsonArray -}}
    {{- $_ := set . "args" (concat $args .args $throughput $extra) -}}
  {{- end -}}
  {{- toJson $sidecars -}}
{{- end -}}

{{/*
The arguments for a sidecar's workers and its rate of API requests as a JSON list, from the root, its name and its
extraArgs. An operation takes several requests, so the default of five a second would limit the sidecar long before the
cloud does. Rate and burst form one limit: if extraArgs has either, the chart sets neither.
*/}}
{{- define "openstack-cinder-csi.throughputArgs" -}}
  {{- $root := first . -}}
  {{- $name := index . 1 -}}
  {{- $given := list -}}
  {{- range last . }}{{ $given = append $given (regexReplaceAll "^--?([^=]+).*" . "--${1}") }}{{ end -}}
  {{- $args := list -}}
  {{- $workers := eq $name "resizer" | ternary "--workers" "--worker-threads" -}}
  {{- if not (has $workers $given) }}{{ $args = append $args (print $workers "=100") }}{{ end -}}
  {{- if not (or (has "--kube-api-qps" $given) (has "--kube-api-burst" $given)) -}}
    {{- $rate := list "--kube-api-qps=100" "--kube-api-burst=200" -}}
    {{- /* A sidecar exits on an unknown flag. All usable versions of the provisioner and the resizer have these. */ -}}
    {{- $since := get (dict "attacher" "3.2" "snapshotter" "5.0") $name -}}
    {{- $version := include "openstack-cinder-csi.minorVersion" (list $root $name) -}}
    {{- if and $since (not $version) -}}
      {{- include "openstack-cinder-csi.note" (list $root (printf "The tag of csi-%s has no version, so the sidecar keeps its low default rate of API requests. If it is v%s or later, add %s to csi.%[1]s.extraArgs." $name $since (join " and " $rate))) -}}
    {{- else if or (not $since) (semverCompare (print ">=" $since) $version) -}}
      {{- $args = concat $args $rate -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $args -}}
{{- end -}}

{{/* The major and minor version of a sidecar's image, such as 4.13, from the root and its name. Empty if the tag has none. */}}
{{- define "openstack-cinder-csi.minorVersion" -}}
  {{- $number := "(0|[1-9][0-9]{0,8})" -}}
  {{- include "openstack-cinder-csi.sidecarImage" . | regexFind (printf ":v?%s\\.%[1]s([^0-9/][^/]*)?$" $number) | regexFind "[0-9]+\\.[0-9]+" -}}
{{- end -}}

{{/*
The arguments of a sidecar as a JSON list, from the root, its name and those of the values. A sidecar exits on a
feature gate that it does not know, and the values of an old release may have one that its version has removed.
*/}}
{{- define "openstack-cinder-csi.withoutRemovedGate" -}}
  {{- $root := first . -}}
  {{- $name := index . 1 -}}
  {{- $removed := get (dict "provisioner" (list "HonorPVReclaimPolicy" "6.2.0") "resizer" (list "RecoverVolumeExpansionFailure" "2.3.0")) $name -}}
  {{- $version := include "openstack-cinder-csi.sidecarImage" (list $root $name) | regexFind ":v?[0-9]+\\.[0-9]+\\.[0-9]+[^/]*$" | regexFind "[0-9]+\\.[0-9]+\\.[0-9]+" -}}
  {{- $args := list -}}
  {{- range last . -}}
    {{- if and $removed $version (contains (print (first $removed) "=") .) (semverCompare (print ">=" (last $removed)) $version) -}}
      {{- include "openstack-cinder-csi.note" (list $root (printf "csi-%s %s no longer has the feature gate %s, which is always on. It is left out: remove it from csi.%s.extraArgs." $name $version (first $removed) $name)) -}}
      {{- $rest := regexReplaceAll (print (first $removed) "=\\w*,?") . "" | trimSuffix "," -}}
      {{- if not (hasSuffix "feature-gates=" $rest) }}{{ $args = append $args $rest }}{{ end -}}
    {{- else -}}
      {{- $args = append $args . -}}
    {{- end -}}
  {{- end -}}
  {{- toJson $args -}}
{{- end -}}

{{/*
The image of a sidecar. Versions before these do not know its arguments, and no version of Kubernetes that is
supported: the values of an old release may still have them.
*/}}
{{- define "openstack-cinder-csi.sidecarImage" -}}
  {{- $name := last . -}}
  {{- $image := (index (first .).Values.csi $name).image -}}
  {{- if include "openstack-cinder-csi.tooOld" . -}}
    {{- $image = (index ((first .).Files.Get "files/values.yaml" | fromYaml).csi $name).image -}}
  {{- end -}}
  {{- printf "%s:%v" $image.repository ($image.tag | default (include "openstack-cinder-csi.currentTag" $name)) -}}
{{- end -}}

{{/* The version of a sidecar that this chart is released with, from its name. */}}
{{- define "openstack-cinder-csi.currentTag" -}}
  {{- get (dict "provisioner" "v6.4.1" "attacher" "v4.13.1" "resizer" "v2.3.1" "snapshotter" "v8.7.1") . -}}
{{- end -}}

{{- define "openstack-cinder-csi.tooOld" -}}
  {{- $name := last . -}}
  {{- $first := get (dict "provisioner" "2.0.0" "attacher" "3.0.0" "resizer" "1.0.0" "snapshotter" "4.0.0") $name -}}
  {{- $version := regexFind "^v?[0-9]+\\.[0-9]+\\.[0-9]+" (toString (index (first .).Values.csi $name).image.tag) -}}
  {{- if $version }}{{ if semverCompare (printf "<%s" $first) $version }}{{ $version }}{{ end }}{{ end -}}
{{- end -}}

{{/* "true" for a repository of Kubernetes' own, which has every version of a sidecar or has a successor that does. */}}
{{- define "openstack-cinder-csi.public" -}}
  {{- if regexMatch "^(registry\\.k8s\\.io|k8s\\.gcr\\.io|quay\\.io/k8scsi)/" . }}true{{ end -}}
{{- end -}}

{{/*
Stops if a sidecar from a mirror has no tag, because the chart cannot know which versions the mirror has. It also stops
where a public image, which the nodes may not reach, would replace an installed one that is too old. Any other tag is the
user's choice, and gets a note if it is outdated: --reuse-values brings the default tags of an earlier chart.
*/}}
{{- define "openstack-cinder-csi.checkSidecars" -}}
  {{- $defaults := (.Files.Get "files/values.yaml" | fromYaml).csi -}}
  {{- $problems := list -}}
  {{- range .Installed.sidecars -}}
    {{- $image := (index $.Values.csi .name).image -}}
    {{- $current := include "openstack-cinder-csi.currentTag" .name -}}
    {{- $isMirror := not (include "openstack-cinder-csi.public" $image.repository) -}}
    {{- $tooOld := include "openstack-cinder-csi.tooOld" (list $ .name) -}}
    {{- $version := regexFind "^v?[0-9]+\\.[0-9]+\\.[0-9]+" (toString $image.tag) -}}
    {{- $setTag := printf "set csi.%s.image.tag=%s." .name $current -}}
    {{- $copy := printf "Copy %s:%s to %s:%[2]s, and %[4]s" (index $defaults .name).image.repository $current $image.repository $setTag -}}
    {{- if and $isMirror (not $image.tag) -}}
      {{- $problems = append $problems (printf "csi-%s comes from a mirror, and has no tag. %s" .name $copy) -}}
    {{- else if and $isMirror $tooOld $.Installed.other -}}
      {{- $problems = append $problems (printf "%s:%s is too old to work. %s" $image.repository $image.tag $copy) -}}
    {{- else if and $version (not $tooOld) (semverCompare (print "<" $current) $version) -}}
      {{- include "openstack-cinder-csi.note" (list $ (printf "csi-%s %s is outdated, and may lack security fixes. %s" .name $version (ternary $copy (print "To update it, " $setTag) $isMirror))) -}}
    {{- end -}}
  {{- end -}}
  {{- with $problems }}{{ fail (printf "\n\n%s\n" (join "\n" .)) }}{{ end -}}
{{- end -}}
