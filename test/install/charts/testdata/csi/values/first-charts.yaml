# As charts before 2.2 wanted it: the Secret's key was cloud-config.
secret:
  enabled: true
  create: true
  name: cinder-csi-cloud-config
  filename: cloud.conf
  data:
    cloud-config: |-
      [Global]
      auth-url=https://keystone.example.org:5000/v3
      username=u
      password=hidden
storageClass: {delete: {isDefault: true, allowVolumeExpansion: false}}
