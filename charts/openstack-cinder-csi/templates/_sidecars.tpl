{{/*
The sidecars that run, with their arguments, as a JSON list. The metadata tell a volume's claim, for
--pvc-annotations and events. The attacher lists all volumes of the project when it compares, other clusters'
too, so it does that seldom.
*/}}
{{- define "openstack-cinder-csi.sidecars" -}}
  {{- $provisioner := list "--default-fstype=ext4" "--extra-create-metadata" "--worker-threads=100" -}}
  {{- if eq (toString .Values.csi.provisioner.topology) "false" -}}
    {{- $provisioner = append $provisioner "--feature-gates=Topology=false" -}}
  {{- end -}}
  {{- $sidecars := list
    (dict "name" "provisioner" "args" $provisioner)
    (dict "name" "attacher" "args" (list "--reconcile-sync=10m" "--worker-threads=100"))
    (dict "name" "resizer" "args" (list "--handle-volume-inuse-error=false")) -}}
  {{- if eq (toString .Values.csi.snapshotter.enabled) "true" -}}
    {{- $sidecars = append $sidecars (dict "name" "snapshotter" "args" (list "--extra-create-metadata")) -}}
  {{- end -}}
  {{- range $sidecars -}}
    {{- $args := list "--csi-address=/csi/csi.sock" "--leader-election" (printf "--timeout=%v" $.Values.timeout) (printf "--v=%v" $.Values.logVerbosityLevel) -}}
    {{- /* The default is 5m. A volume that moves waits for the attacher twice. Early snapshotters lack the flag. */ -}}
    {{- $early := and (eq .name "snapshotter") (regexMatch "^v?4\\.[01]\\." (toString $.Values.csi.snapshotter.image.tag)) -}}
    {{- if not $early }}{{ $args = append $args (print "--retry-interval-max=" (eq .name "attacher" | ternary "15s" "30s")) }}{{ end -}}
    {{- /* By default a sidecar elects in the namespace of its pod, which the workload cluster may not have. */ -}}
    {{- if $.Values.hosted.cluster }}{{ $args = concat $args (list "--kubeconfig=/etc/workload/kubeconfig" "--leader-election-namespace=kube-system") }}{{ end -}}
    {{- $extra := include "openstack-cinder-csi.extraArgs" (list $ (printf "csi.%s.extraArgs" .name) (index $.Values.csi .name).extraArgs) | fromJsonArray -}}
    {{- $extra = include "openstack-cinder-csi.withoutRemovedGate" (list $ .name $extra) | fromJsonArray -}}
    {{- $_ := set . "args" (concat $args .args $extra) -}}
  {{- end -}}
  {{- toJson $sidecars -}}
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
  {{- $tag := $image.tag -}}
  {{- if not $tag }}{{ $tag = include "openstack-cinder-csi.defaultTag" (list (first .) $name $image.repository) }}{{ end -}}
  {{- printf "%s:%v" $image.repository $tag -}}
{{- end -}}

{{/*
The tag of a sidecar whose values have none, from the root, its name and its repository. Values that were written for
charts up to 0.7.0 can name a mirror that has only the versions of those charts, so a mirror keeps these versions.
*/}}
{{- define "openstack-cinder-csi.defaultTag" -}}
  {{- $name := index . 1 -}}
  {{- $current := get (dict "provisioner" "v6.4.1" "attacher" "v4.13.1" "resizer" "v2.3.1" "snapshotter" "v8.7.1") $name -}}
  {{- $mirrored := get (include "openstack-cinder-csi.formerTags" . | fromJson) $name -}}
  {{- if include "openstack-cinder-csi.public" (last .) -}}
    {{- $current -}}
  {{- else -}}
    {{- include "openstack-cinder-csi.note" (list (first .) (printf "csi-%s stays at %s, which lacks security fixes, because its repository is a mirror. Copy %s to the mirror, and set csi.%s.image.tag to it." $name $mirrored $current $name)) -}}
    {{- $mirrored -}}
  {{- end -}}
{{- end -}}

{{/* The tags in the values.yaml of charts up to 0.7.0, as JSON. */}}
{{- define "openstack-cinder-csi.formerTags" -}}
  {{- dict "provisioner" "v6.3.0" "attacher" "v4.13.0" "resizer" "v2.3.0" "snapshotter" "v8.7.0" | toJson -}}
{{- end -}}

{{/*
Unsets the former default tag of a sidecar whose mirrored tag is in the annotation underlay/kept-values. The former
default comes with --reuse-values or a copy of the old values.yaml, and must not replace the tag that the mirror has.
*/}}
{{- define "openstack-cinder-csi.unsetFormerTags" -}}
  {{- $kept := dig "metadata" "annotations" "underlay/kept-values" "" .Installed.workload | default "{}" | fromJson -}}
  {{- range $name, $former := include "openstack-cinder-csi.formerTags" . | fromJson -}}
    {{- $image := (index $.Values.csi $name).image -}}
    {{- $isKept := and (eq (toString $.Values.keepInstalled) "true") (dig "csi" $name "image" "tag" "" $kept) -}}
    {{- if and $isKept (eq (toString $image.tag) $former) }}{{ $_ := set $image "tag" nil }}{{ end -}}
  {{- end -}}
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

{{/* Stops where a sidecar from a mirror would be replaced by a public one, which the nodes may not reach. */}}
{{- define "openstack-cinder-csi.checkSidecars" -}}
  {{- range $name := list "provisioner" "attacher" "resizer" "snapshotter" -}}
    {{- $image := (index $.Values.csi $name).image -}}
    {{- if and (include "openstack-cinder-csi.tooOld" (list $ $name)) (not (include "openstack-cinder-csi.public" $image.repository)) -}}
      {{- fail (printf "\n\n%s:%s is too old to work. Copy %s to your mirror, and set csi.%s.image.tag.\n" $image.repository $image.tag (include "openstack-cinder-csi.sidecarImage" (list $ $name)) $name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
