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
      expression: object.metadata.?annotations.orValue({})
    - name: before
      expression: "oldObject == null ? {} : oldObject.metadata.?annotations.orValue({})"
    # The keys of the annotations that this request sets or changes. Every value but false keeps the address, also an invalid one.
    - name: written
      expression: |-
        variables.now.filter(key, !(variables.now[key].trim() in ['', 'false']) &&
          !(key in variables.before && variables.before[key].trim() == variables.now[key].trim()))
    # The controller manager also keeps the address for an unknown annotation that may mean keep-floatingip. The next two
    # variables find all of those, and a few other names that have no effect.
    #
    # Each key that may be meant for the controller manager, with the words of its name. The prefix is empty, or has
    # openstack or kubernetes with at most one typo.
    - name: candidates
      expression: |-
        variables.written.filter(key, !key.contains('/') ||
          key.split('/')[0].lowerAscii().findAll('[a-z]+').join('').matches('nstack|openst|op.{4,6}ck|kubern|rnetes|ku.{5,7}es')
        ).map(key, {
          'key': [string(key)], 'name': [key.find('[^/]*$').lowerAscii()],
          'words': key.contains('/') ? key.find('[^/]*$').findAll('[A-Z]?[a-z]+|[A-Z]+').map(word, word.lowerAscii()) : []})
    # The name is at most two edits from keep-floatingip, or has one word for keeping and one for the address. A word
    # resembles a term if all of its letters but one appear in the term within two places.
    - name: keeping
      expression: |-
        variables.candidates.filter(c,
          c.name.exists(name, size(name) >= 13 && size(name) <= 17 &&
            size([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16].filter(i,
              i < size(name) && !'  keep-floatingip    '.substring(i, i + 5).contains(name.charAt(i)))) <= 2) ||
          !c.words.join('').matches('client|source') &&
            [['keep', 'retain', 'preserve', 'keepfloating'], ['ip', 'fip', 'floating', 'address']].all(terms, terms.exists(term,
              term in c.words || size(term) >= 6 && (c.words.join('').contains(term) ||
                c.words.exists(word, size(word) >= size(term) - 1 && size(word) <= size(term) + 1 &&
                  size([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12].filter(i,
                    i < size(word) && !('  ' + term + '   ').substring(i, i + 5).contains(word.charAt(i)))) <= 1))))
        ).map(c, c.key[0])
  validations:
    - expression: |-
        size(variables.keeping) == 0 || authorizer.group('').resource('services').subresource('status').check('patch').allowed()
      message: "keep-floatingip: only administrators may keep a floating IP beyond its Service; remove the annotation"
      messageExpression: "'keep-floatingip: only administrators may keep a floating IP beyond its Service; remove the annotation ' + variables.keeping[0]"
      reason: Forbidden
