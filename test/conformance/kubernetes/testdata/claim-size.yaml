# The cases for group snapshots ignore SupportedSizeRange and claim 1Mi. Cinder's smallest volume has 1Gi, and the
# provisioner restores no snapshot to a smaller claim.
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicy
metadata: {name: claim-size}
spec:
  reinvocationPolicy: Never
  matchConstraints:
    resourceRules:
      - {apiGroups: [""], apiVersions: [v1], resources: [persistentvolumeclaims], operations: [CREATE]}
  matchConditions:
    - {name: group-snapshots, expression: 'request.namespace.startsWith("volumegroupsnapshottable-")'}
  mutations:
    - patchType: JSONPatch
      jsonPatch:
        expression: '[JSONPatch{op: "replace", path: "/spec/resources/requests/storage", value: "1Gi"}]'
---
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingAdmissionPolicyBinding
metadata: {name: claim-size}
spec: {policyName: claim-size}
