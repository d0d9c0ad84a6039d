# Lets only administrators keep a floating IP beyond its Service: docs/how-to/isolate-tenants.md. Needs Kubernetes 1.30.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: underlay-keep-floatingip
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [services, services/status]
  variables:
    - name: now
      expression: object.metadata.?annotations[?'loadbalancer.openstack.org/keep-floatingip'].orValue('').trim()
    - name: before
      expression: "oldObject == null ? '' : oldObject.metadata.?annotations[?'loadbalancer.openstack.org/keep-floatingip'].orValue('').trim()"
  validations:
    # Every value but false keeps the address, also an invalid one.
    - expression: |-
        variables.now in ['', 'false'] || variables.now == variables.before ||
          authorizer.group('').resource('services').subresource('status').check('patch').allowed()
      message: "keep-floatingip: only administrators may keep a floating IP beyond its Service; remove the annotation"
      reason: Forbidden
