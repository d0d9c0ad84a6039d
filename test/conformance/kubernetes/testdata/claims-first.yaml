# The cases for group snapshots scale their StatefulSet to 0, and wait for the volumes of any claim that is still there,
# before they delete the snapshots. Cinder deletes no volume that has a snapshot. So the status shows 0 replicas only
# when the garbage collector has removed the claims.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: claims-first}
spec:
  paramKind: {apiVersion: v1, kind: PersistentVolumeClaim}
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], resources: [statefulsets/status], operations: [UPDATE]}
  matchConditions:
    - {name: group-snapshots, expression: 'request.namespace.startsWith("volumegroupsnapshottable-")'}
    - {name: scaled-down, expression: 'object.spec.replicas == 0 && object.status.replicas == 0'}
  validations:
    - expression: '!params.metadata.name.startsWith("data-" + object.metadata.name + "-")'
      message: the StatefulSet still has a claim
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: claims-first}
spec:
  policyName: claims-first
  paramRef: {selector: {}, parameterNotFoundAction: Allow}
  validationActions: [Deny]
