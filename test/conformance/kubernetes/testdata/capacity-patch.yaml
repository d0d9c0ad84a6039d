# The driver announces GET_CAPACITY, for which the provisioner of manifests/csi does not ask.
- {op: test, path: /spec/template/spec/containers/1/name, value: csi-provisioner}
- {op: add, path: /spec/template/spec/containers/1/args/-, value: --enable-capacity}
- {op: add, path: /spec/template/spec/containers/1/args/-, value: --capacity-ownerref-level=-1}
- {op: add, path: /spec/template/spec/containers/1/env, value: [{name: NAMESPACE, value: kube-system}]}
