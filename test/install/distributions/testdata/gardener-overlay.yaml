# The same where the pods have an overlay, which is the default: the flags ask for routes, and the section names no router.
apiVersion: v1
kind: Secret
metadata: {name: cloud-provider-config, namespace: shoot--project--example}
stringData:
  keystone-ca.crt: ${CA}
  cloudprovider.conf: |
    [Global]
    auth-url="${AUTH_URL}"
    domain-name="Default"
    tenant-name="${PROJECT_NAME}"
    username="${USERNAME}"
    application-credential-id="${APPLICATION_CREDENTIAL_ID}"
    application-credential-name="${APPLICATION_CREDENTIAL_NAME}"
    application-credential-secret="${APPLICATION_CREDENTIAL_SECRET}"
    region="${REGION}"
    ca-file="/etc/kubernetes/cloudprovider/keystone-ca.crt"
    [Metadata]
    [LoadBalancer]
    create-monitor=true
    monitor-delay="60s"
    monitor-timeout="30s"
    monitor-max-retries=5
    lb-version="v2"
    lb-provider="amphora"
    floating-network-id="${FLOATING_NETWORK_ID}"
    [Networking]
    internal-network-name="${NETWORK_NAME}"
    [Route]
