# The one place that says which image runs. After make push, write
# the names in your registry here, or into an overlay of your own.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component
images:
  - name: registry.example.org/underlay/openstack-cloud-controller-manager
    newName: registry.example.org/underlay/openstack-cloud-controller-manager
    newTag: v0.10.0
  - name: registry.example.org/underlay/cinder-csi-plugin
    newName: registry.example.org/underlay/cinder-csi-plugin
    newTag: v0.10.0
