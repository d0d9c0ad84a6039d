{{/*
Sets .Installed.image, from the root, the values of the image, their path, the chart's own repository and
the program's name. An image of kubernetes/cloud-provider-openstack gives way to the chart's own. Where the
result may replace working pods and is unlikely to run, it stops.
*/}}
{{- define "openstack-cloud-controller-manager.planImage" -}}
  {{- $root := index . 0 -}}
  {{- $values := index . 1 -}}
  {{- $path := index . 2 -}}
  {{- $own := index . 3 -}}
  {{- $program := index . 4 -}}
  {{- $installed := $root.Installed -}}
  {{- $check := eq (toString $values.check) "true" -}}
  {{- $running := (include "openstack-cloud-controller-manager.named" (list (dig "spec" "template" "spec" "containers" list $installed.workload) $program) | fromJson).image | default "" -}}
  {{- $tag := $values.tag | default $root.Chart.AppVersion -}}
  {{- $named := include "openstack-cloud-controller-manager.reference" (list $values.repository $tag) -}}
  {{- $otherRepository := and $check (regexMatch (printf "(^|[/-])(provider-os|k8scloudprovider)/%s(-amd64|-arm64)?([:@].*)?$" $program) $values.repository) -}}
  {{- $otherTag := and $check (ne $tag $root.Chart.AppVersion) (regexMatch "^v?1\\.(1[5-9]|[2-9][0-9])\\.[0-9]" $tag) -}}
  {{- $repository := ternary $own $values.repository $otherRepository -}}
  {{- $chosen := and $values.tag (not $otherRepository) (not $otherTag) -}}
  {{- if not $chosen }}{{ $tag = $root.Chart.AppVersion }}{{ end -}}
  {{- $image := include "openstack-cloud-controller-manager.reference" (list $repository $tag) -}}
  {{- $_ := set $installed "image" $image -}}

  {{- /* The other chart runs Underlay after underlay migrate, or if it was given that image. */ -}}
  {{- $moved := or (eq (dig "movedTo" nil $installed.move | toString) $running) (include "openstack-cloud-controller-manager.byHand" (list $installed.workload "image")) -}}
  {{- $runsOther := and $installed.other (not $moved) (not (regexMatch "underlay|:v?0\\." $running)) -}}
  {{- $replaces := or $installed.workload $root.Release.IsUpgrade -}}
  {{- $public := regexMatch "^((registry\\.k8s\\.io|k8s\\.gcr\\.io)/provider-os|(docker\\.io/)?k8scloudprovider)/" $values.repository -}}
  {{- $example := hasPrefix "registry.example.org/" $image -}}
  {{- $advice := printf "Build Underlay's image, push it to your registry, and add --set %s.repository=REGISTRY/%s --set-string %s.tag=VERSION." $path $program $path -}}
  {{- $noImage := printf "There is no public image, and %s is only an example name." $image -}}
  {{- $problem := "" -}}
  {{- if or (not $check) (and (eq $image $running) (not $runsOther)) -}}
    {{- /* The user vouches for it, or it runs already. */ -}}
  {{- else if and $example (ne $values.pullPolicy "Never") -}}
    {{- $nodes := include "openstack-cloud-controller-manager.onNodes" $image -}}
    {{- /* Argo CD tells helm template the kinds of its cluster. Without them the output may be only for reading. */ -}}
    {{- $applied := and $installed.blind (or $otherRepository $otherTag ($root.Capabilities.APIVersions.Has "apps/v1/DaemonSet")) -}}
    {{- if or (eq $nodes "no") (and $replaces (eq $nodes "maybe")) (and (ne $nodes "yes") (not $chosen) (or $replaces $applied)) -}}
      {{- $problem = $noImage -}}
    {{- end -}}
  {{- else if or $replaces $installed.blind -}}
    {{- $runsFromThere := and (not $installed.other) (hasPrefix (print $repository ":") $running) -}}
    {{- $hasUnderlay := or (eq $repository $own) (contains "underlay" $repository) $runsFromThere -}}
    {{- if or (and $otherRepository (not $public)) (and $otherTag (not $hasUnderlay)) -}}
      {{- $problem = printf "%s is an image of kubernetes/cloud-provider-openstack, or has one of its versions." $named -}}
    {{- else if and $runsOther (or (eq $image $running) (and (not $values.tag) (hasPrefix (print $repository ":") $running))) -}}
      {{- $problem = printf "%s names the image that the chart of kubernetes/cloud-provider-openstack runs, %s." $path $running -}}
    {{- end -}}
  {{- end -}}
  {{- with $problem -}}
    {{- fail (printf "\n\n%s %s If the nodes can run %s and it is Underlay's, set %s.check=false.\n" . $advice (ternary $image $named $example) $path) -}}
  {{- end -}}
  {{- if and $check $example (ne $values.pullPolicy "Never") }}{{ include "openstack-cloud-controller-manager.note" (list $root (print $noImage " " $advice)) }}{{ end -}}
  {{- if or $otherRepository $otherTag -}}
    {{- include "openstack-cloud-controller-manager.note" (list $root (printf "%s names an image or a version of kubernetes/cloud-provider-openstack. It is ignored: the pods run %s." $path $image)) -}}
  {{- end -}}
{{- end -}}

{{/* A repository and a tag as one name. A digest may be in either, or divided between them. */}}
{{- define "openstack-cloud-controller-manager.reference" -}}
  {{- $repository := first . -}}
  {{- if and (regexMatch "[:@][^/]*$" $repository) (not (hasSuffix "@sha256" $repository)) -}}
    {{- $repository -}}
  {{- else -}}
    {{- print $repository (hasPrefix "sha256:" (last .) | ternary "@" ":") (last .) -}}
  {{- end -}}
{{- end -}}

{{/*
Whether a node has an image: "yes", "no", "maybe" since a kubelet names 50 at most, or nothing if no node
names any.
*/}}
{{- define "openstack-cloud-controller-manager.onNodes" -}}
  {{- $answers := list -}}
  {{- range (lookup "v1" "Node" "" "").items -}}
    {{- with dig "status" "images" list . -}}
      {{- $answers = append $answers (contains (toJson $) (toJson .) | ternary "yes" (ge (len .) 50 | ternary "maybe" "no")) -}}
    {{- end -}}
  {{- end -}}
  {{- if has "yes" $answers }}yes{{ else if has "maybe" $answers }}maybe{{ else if $answers }}no{{ end -}}
{{- end -}}
