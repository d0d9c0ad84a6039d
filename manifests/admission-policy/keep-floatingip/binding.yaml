apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: underlay-keep-floatingip
spec:
  policyName: underlay-keep-floatingip
  # [Warn, Audit] shows what would be refused, and refuses nothing.
  validationActions: [Deny]
  matchResources:
    namespaceSelector:
      matchExpressions:
        # The namespaces that are exempt.
        - key: kubernetes.io/metadata.name
          operator: NotIn
          values: [kube-system]
