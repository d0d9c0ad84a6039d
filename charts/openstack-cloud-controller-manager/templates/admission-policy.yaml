{{- include "openstack-cloud-controller-manager.defaults" . -}}
{{- $values := .Values.admissionPolicy -}}
{{- if and (eq (toString $values.enabled) "true") (ne .Values.hosted.cluster "management") }}
{{- $name := printf "%s-%s-services" .Release.Namespace .Release.Name }}
{{- $spec := (.Files.Get "files/policy.yaml" | fromYaml).spec }}
{{- $validations := list }}
{{- range $spec.validations }}
{{- if or (has "all" $values.restrict) (has (splitList ":" .message | first) $values.restrict) }}
{{- $validations = append $validations . }}
{{- end }}
{{- end }}
{{- if not $validations }}
{{- fail "admissionPolicy.restrict selects nothing: list all, sharing, addresses, certificates or cloud-ids" }}
{{- end }}
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $name "" nil) | nindent 2 }}
spec:
  {{- toYaml (set $spec "validations" $validations) | nindent 2 }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  {{- include "openstack-cloud-controller-manager.metadata" (list . $name "" nil) | nindent 2 }}
spec:
  policyName: {{ $name | quote }}
  validationActions: {{ toJson $values.actions }}
  {{- with $values.exemptNamespaces }}
  matchResources:
    namespaceSelector:
      matchExpressions:
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: {{ toJson . }}
  {{- end }}
{{- end }}
