{{- include "openstack-cinder-csi.defaults" . -}}
{{- if ne .Values.hosted.cluster "management" -}}
{{- /* An installed object keeps its policy and its modes, which are immutable. The driver itself refuses inline volumes. */ -}}
{{- $installed := lookup "storage.k8s.io/v1" "CSIDriver" "" "cinder.csi.openstack.org" -}}
apiVersion: storage.k8s.io/v1
kind: CSIDriver
metadata:
  name: cinder.csi.openstack.org
spec:
  attachRequired: true
  podInfoOnMount: true
  fsGroupPolicy: {{ dig "spec" "fsGroupPolicy" "ReadWriteOnceWithFSType" $installed }}
  volumeLifecycleModes:
    {{- dig "spec" "volumeLifecycleModes" (list "Persistent" "Ephemeral") $installed | toYaml | nindent 4 }}
  {{- if eq (toString .Values.csiDriver.preventPodSchedulingIfMissing) "true" }}
  preventPodSchedulingIfMissing: true
  {{- end }}
  {{- with int64 .Values.csiDriver.nodeAllocatableUpdatePeriodSeconds }}
  {{- if lt . 10 }}{{ fail "csiDriver.nodeAllocatableUpdatePeriodSeconds must be 0, or at least 10." }}{{ end }}
  nodeAllocatableUpdatePeriodSeconds: {{ . }}
  {{- end }}
{{- end }}
