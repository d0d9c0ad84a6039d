# What a volume gets when its claim names this class. The parameter type would change its volume type.
apiVersion: storage.k8s.io/v1
kind: VolumeAttributesClass
metadata:
  name: gold
driverName: cinder.csi.openstack.org
parameters:
  metadata/tier: gold
