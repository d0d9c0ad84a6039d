# The control plane is in a namespace of another cluster, the seed; the accounts are in the cluster itself.
# Routes are asked for by flags always, and by router-id where the pods have no overlay, as here.
apiVersion: v1
kind: Namespace
metadata: {name: shoot--project--example}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cloud-controller-manager, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "extensions.gardener.cloud:provider-openstack:cloud-controller-manager"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cluster-admin}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: kube-system}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: "system:controller:cloud-node-controller"}
rules:
  - {apiGroups: [""], resources: [nodes], verbs: [delete, get, patch, update, list]}
  - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch, update]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: "system:controller:cloud-node-controller"}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: "system:controller:cloud-node-controller"}
subjects: [{kind: ServiceAccount, name: cloud-node-controller, namespace: kube-system}]
---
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
    password="${PASSWORD}"
    region="${REGION}"
    ca-file="/etc/kubernetes/cloudprovider/keystone-ca.crt"
    [Metadata]
    request-timeout=180s
    [LoadBalancer]
    create-monitor=true
    monitor-delay="60s"
    monitor-timeout="30s"
    monitor-max-retries=5
    lb-version="v2"
    lb-provider="amphora"
    floating-network-id="${FLOATING_NETWORK_ID}"
    subnet-id="${SUBNET_ID}"
    [LoadBalancerClass "public"]
    floating-network-id="${FLOATING_NETWORK_ID}"
    [Networking]
    internal-network-name="${NETWORK_NAME}"
    [Route]
    router-id="${ROUTER_ID}"
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-provider-disk-config-csi, namespace: shoot--project--example}
stringData:
  keystone-ca.crt: ${CA}
  cloudprovider.conf: |
    [Global]
    auth-url="${AUTH_URL}"
    domain-name="Default"
    tenant-name="${PROJECT_NAME}"
    username="${USERNAME}"
    password="${PASSWORD}"
    region="${REGION}"
    ca-file="/etc/kubernetes/cloudprovider/keystone-ca.crt"
    [Metadata]
    request-timeout=180s

    [BlockStorage]
    rescan-on-resize=true
    ignore-volume-az=false
---
apiVersion: v1
kind: Secret
metadata: {name: generic-token-kubeconfig, namespace: shoot--project--example}
stringData:
  kubeconfig: |
    apiVersion: v1
    kind: Config
    current-context: shoot
    clusters: [{name: shoot, cluster: {server: "${API_SERVER}", certificate-authority-data: "${API_SERVER_CA_BASE64}"}}]
    contexts: [{name: shoot, context: {cluster: shoot, user: account}}]
    users: [{name: account, user: {tokenFile: /var/run/secrets/gardener.cloud/shoot/generic-kubeconfig/token}}]
---
apiVersion: v1
kind: Secret
metadata: {name: shoot-access-cloud-controller-manager, namespace: shoot--project--example}
stringData: {token: "${TOKEN kube-system/cloud-controller-manager}"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cloud-controller-manager, namespace: shoot--project--example, labels: {app: kubernetes, role: cloud-controller-manager}}
spec:
  selector: {matchLabels: {app: kubernetes, role: cloud-controller-manager}}
  template:
    metadata: {labels: {app: kubernetes, role: cloud-controller-manager}}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.35.0
          command:
            - /bin/openstack-cloud-controller-manager
            - --allocate-node-cidrs=true
            - --cloud-provider=openstack
            - --cloud-config=/etc/kubernetes/cloudprovider/cloudprovider.conf
            - --cluster-cidr=10.244.0.0/16
            - --cluster-name=shoot--project--example
            - --concurrent-service-syncs=10
            - --configure-cloud-routes=true
            - --feature-gates=RotateKubeletServerCertificate=true
            - --kubeconfig=/var/run/secrets/gardener.cloud/shoot/generic-kubeconfig/kubeconfig
            - --authentication-kubeconfig=/var/run/secrets/gardener.cloud/shoot/generic-kubeconfig/kubeconfig
            - --authorization-kubeconfig=/var/run/secrets/gardener.cloud/shoot/generic-kubeconfig/kubeconfig
            - --leader-elect=true
            - --secure-port=10258
            - --tls-cipher-suites=TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256
            - --use-service-account-credentials
            - --user-agent=shoot--project--example
            - --v=2
          securityContext: {runAsNonRoot: true, runAsUser: 2000, runAsGroup: 2000}
          volumeMounts:
            - {name: kubeconfig, mountPath: /var/run/secrets/gardener.cloud/shoot/generic-kubeconfig, readOnly: true}
            - {name: cloud-provider-config, mountPath: /etc/kubernetes/cloudprovider}
            - {name: usr-share-ca-certificates, mountPath: /usr/share/ca-certificates, readOnly: true}
            - {name: etc-ssl, mountPath: /etc/ssl, readOnly: true}
      volumes:
        - name: kubeconfig
          projected:
            defaultMode: 420
            sources:
              - secret: {name: generic-token-kubeconfig, items: [{key: kubeconfig, path: kubeconfig}]}
              - secret: {name: shoot-access-cloud-controller-manager, items: [{key: token, path: token}]}
        - {name: cloud-provider-config, secret: {secretName: cloud-provider-config}}
        - {name: usr-share-ca-certificates, hostPath: {path: /usr/share/ca-certificates}}
        - {name: etc-ssl, hostPath: {path: /etc/ssl}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-driver-controller, namespace: shoot--project--example, labels: {app: csi, role: controller}}
spec:
  selector: {matchLabels: {app: csi, role: controller}}
  template:
    metadata: {labels: {app: csi, role: controller}}
    spec:
      automountServiceAccountToken: false
      containers:
        - name: openstack-csi-driver
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.35.0
          args:
            - /bin/cinder-csi-plugin
            - --endpoint=$(CSI_ENDPOINT)
            - --cloud-config=/etc/kubernetes/cloudprovider/cloudprovider.conf
            - --cluster=shoot--project--example
            - --user-agent=shoot--project--example
            - --v=3
            - --provide-node-service=false
            - --kube-api-qps=100
            - --kube-api-burst=200
          env: [{name: CSI_ENDPOINT, value: "unix:///var/lib/csi/sockets/pluginproxy/csi.sock"}]
          volumeMounts:
            - {name: socket-dir, mountPath: /var/lib/csi/sockets/pluginproxy}
            - {name: cloud-provider-config, mountPath: /etc/kubernetes/cloudprovider}
            - {name: etc-ssl, mountPath: /etc/ssl, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-provider-config, secret: {secretName: cloud-provider-disk-config-csi}}
        - {name: etc-ssl, hostPath: {path: /etc/ssl}}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: csi-driver-node, namespace: kube-system}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-provider-config, namespace: kube-system}
stringData:
  cloudprovider.conf: |
    [BlockStorage]
    rescan-on-resize=true
    node-volume-attach-limit=25
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: csi-driver-node, namespace: kube-system, labels: {app: csi, role: driver}}
spec:
  selector: {matchLabels: {app: csi, role: driver}}
  template:
    metadata: {labels: {app: csi, role: driver}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-driver-node
      containers:
        - name: csi-driver
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.35.0
          securityContext: {privileged: true}
          args:
            - /bin/cinder-csi-plugin
            - --endpoint=$(CSI_ENDPOINT)
            - --nodeid=$(NODE_ID)
            - --cloud-config=/etc/kubernetes/cloudprovider/cloudprovider.conf
            - --v=2
            - --vmodule=mount*=4,nodeserver=3,utils=2,driver=4,openstack=4,client=4,server=4,controllerserver=4
            - --node-service-no-os-client=true
            - --provide-controller-service=false
          env:
            - {name: CSI_ENDPOINT, value: "unix:///csi/csi.sock"}
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
          volumeMounts:
            - {name: plugin-dir, mountPath: /csi}
            - {name: cloud-provider-config, mountPath: /etc/kubernetes/cloudprovider, readOnly: true}
      volumes:
        - {name: plugin-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloud-provider-config, secret: {secretName: cloud-provider-config}}
