# Its guide applies the manifests of openstack-cloud-controller-manager beside this Secret, made from clouds.yaml.
# Nothing is said of load balancers: their networks are found.
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |
    [Global]
    auth-url=${AUTH_URL}
    username="${USERNAME}"
    password="${PASSWORD}"
    tenant-id="${PROJECT_ID}"
    tenant-name="${PROJECT_NAME}"
    domain-name="Default"
    region="${REGION}"
