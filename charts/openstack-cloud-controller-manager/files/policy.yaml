# Refuses annotations with which a Service reaches beyond its namespace: docs/how-to/isolate-tenants.md.
# Each message begins with the value of restrict in cloud.conf that it stands for. Remove the validations
# that you do not want. Needs Kubernetes 1.30.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: underlay-services
spec:
  failurePolicy: Fail
  matchConstraints:
    resourceRules:
      # Services of every type, since the type can change. A write of the status can change annotations too.
      - apiGroups: [""]
        apiVersions: [v1]
        operations: [CREATE, UPDATE]
        resources: [services, services/status]
  variables:
    - name: now
      expression: object.metadata.?annotations.orValue({})
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    # The names of the annotations that this request sets or changes. Values that a Service has already block nothing.
    - name: written
      expression: |-
        variables.now.filter(key, key.startsWith('loadbalancer.openstack.org/') && variables.now[key].trim() != '' &&
          !(key in variables.before && variables.before[key] == variables.now[key])
        ).map(key, key.substring(size('loadbalancer.openstack.org/')))
    - name: certificates
      expression: variables.written.filter(name, name.matches('^(port[.][^.]*[.])?((default|pool|pool-ca)-tls-container-ref|sni-container-refs)$'))
    # Whether this request writes a load-balancer-settings that stores a reference to Barbican, also with escaped letters.
    - name: storesCertificate
      expression: |-
        'load-balancer-settings' in variables.written &&
          variables.now['loadbalancer.openstack.org/load-balancer-settings'].matches(r'container-ref|\\u00(2[dD]|[67])')
    - name: cloudIDs
      expression: |-
        variables.written.filter(name, name in [
          'subnet-id', 'network-id', 'additional-subnet-id', 'port-id', 'member-subnet-id', 'floating-network-id',
          'floating-subnet-id', 'floating-subnet', 'floating-subnet-tags', 'flavor-id', 'availability-zone', 'vip-security-group-ids'])
    # The controller manager, under any account, and the administrators of the cluster.
    - name: trusted
      expression: authorizer.group('').resource('services').subresource('status').check('patch').allowed()
  validations:
    - expression: "!('load-balancer-id' in variables.written) || variables.trusted"
      message: "sharing: only the controller manager and administrators may write the annotation load-balancer-id; remove it"
      reason: Forbidden
    - expression: "!('load-balancer-address' in variables.written) || variables.trusted"
      message: "addresses: only the controller manager and administrators may write the annotation load-balancer-address; remove it"
      reason: Forbidden
    - expression: "!variables.storesCertificate || variables.trusted"
      message: "certificates: only the controller manager and administrators may write a reference to Barbican into the annotation load-balancer-settings; remove it"
      reason: Forbidden
    - expression: size(variables.certificates) == 0
      message: "certificates: references to Barbican are not allowed"
      messageExpression: "'certificates: the annotation ' + variables.certificates[0] + ' is not allowed; name a Secret with tls-secrets'"
      reason: Forbidden
    - expression: size(variables.cloudIDs) == 0
      message: "cloud-ids: annotations that name objects of the cloud are not allowed"
      messageExpression: "'cloud-ids: the annotation ' + variables.cloudIDs[0] + ' is not allowed; remove it, or choose a class with the annotation class'"
      reason: Forbidden
