# The account only reads. What is written, each controller writes by its own account in kube-system, whose rights Kubernetes brings.
# The program is started by a shell, and finds the API server by a file of the node.
apiVersion: v1
kind: Namespace
metadata: {name: openshift-cloud-controller-manager}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], resourceNames: [cloud-controller-manager], verbs: [get, list, update]}
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: cloud-controller-manager}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: cloud-controller-manager, namespace: kube-system}
rules:
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [create, get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: cloud-controller-manager, namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: cloud-controller-manager}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: "cloud-controller-manager:apiserver-authentication-reader", namespace: kube-system}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: extension-apiserver-authentication-reader}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: cloud-controller-manager}
rules:
  - {apiGroups: [""], resources: [nodes, services], verbs: [get, list, watch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
  - {apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}
  - {apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: cloud-controller-manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: cloud-controller-manager}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: openshift-cloud-controller-manager}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cloud-controller-manager, namespace: kube-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: openstack-cloud-controller-manager}
rules:
  - {apiGroups: [""], resources: [services], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: openstack-cloud-controller-manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: openstack-cloud-controller-manager}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: kube-system}]
---
apiVersion: v1
kind: Secret
metadata: {name: openstack-cloud-credentials, namespace: openshift-cloud-controller-manager}
stringData:
  clouds.yaml: |
    clouds:
      openstack:
        auth:
          auth_url: ${AUTH_URL}
          username: ${USERNAME}
          password: ${PASSWORD}
          project_name: ${PROJECT_NAME}
          user_domain_name: Default
          project_domain_name: Default
        region_name: ${REGION}
        identity_api_version: "3"
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cloud-conf, namespace: openshift-cloud-controller-manager}
data:
  cloud.conf: |
    [Global]
    use-clouds  = true
    clouds-file = /etc/openstack/secret/clouds.yaml
    cloud       = openstack

    [LoadBalancer]
    max-shared-lb          = 1
    manage-security-groups = true
---
apiVersion: v1
kind: ConfigMap
metadata: {name: ccm-trusted-ca, namespace: openshift-cloud-controller-manager}
data: {ca-bundle.crt: "${CA}"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cloud-controller-manager, namespace: openshift-cloud-controller-manager, labels: {k8s-app: openstack-cloud-controller-manager}}
spec:
  replicas: 2
  selector: {matchLabels: {k8s-app: openstack-cloud-controller-manager, infrastructure.openshift.io/cloud-controller-manager: OpenStack}}
  template:
    metadata: {labels: {k8s-app: openstack-cloud-controller-manager, infrastructure.openshift.io/cloud-controller-manager: OpenStack}}
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      containers:
        - name: cloud-controller-manager
          image: quay.io/openshift/origin-openstack-cloud-controller-manager:4.22
          command:
            - /bin/bash
            - -c
            - |
              set -o allexport
              if [[ -f /etc/kubernetes/apiserver-url.env ]]; then
                source /etc/kubernetes/apiserver-url.env
              fi
              exec /usr/bin/openstack-cloud-controller-manager --v=1 --cloud-config=$(CLOUD_CONFIG) --cloud-provider=openstack \
                --cluster-name=$(OCP_INFRASTRUCTURE_NAME) --use-service-account-credentials=true --configure-cloud-routes=false \
                --bind-address=127.0.0.1 --leader-elect=true --leader-elect-lease-duration=137s --leader-elect-renew-deadline=107s \
                --leader-elect-retry-period=26s --leader-elect-resource-namespace=openshift-cloud-controller-manager \
                --feature-gates= --tls-min-version=VersionTLS12 --secure-port=0
          env:
            - {name: CLOUD_CONFIG, value: /etc/openstack/config/cloud.conf}
            - {name: OCP_INFRASTRUCTURE_NAME, value: example-x7k2p}
          volumeMounts:
            - {name: host-etc-kube, mountPath: /etc/kubernetes, readOnly: true}
            - {name: secret-occm, mountPath: /etc/openstack/secret, readOnly: true}
            - {name: cloud-config, mountPath: /etc/openstack/config, readOnly: true}
            - {name: trusted-ca, mountPath: /etc/pki/ca-trust/extracted/pem, readOnly: true}
      volumes:
        - {name: host-etc-kube, hostPath: {path: /etc/kubernetes, type: Directory}}
        - {name: secret-occm, secret: {secretName: openstack-cloud-credentials, items: [{key: clouds.yaml, path: clouds.yaml}]}}
        - {name: trusted-ca, configMap: {name: ccm-trusted-ca, items: [{key: ca-bundle.crt, path: tls-ca-bundle.pem}]}}
        - {name: cloud-config, configMap: {name: cloud-conf, items: [{key: cloud.conf, path: cloud.conf}]}}
---
apiVersion: v1
kind: Namespace
metadata: {name: openshift-cluster-csi-drivers}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: openstack-cinder-csi-driver-controller-sa, namespace: openshift-cluster-csi-drivers}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: openstack-cinder-csi-driver-node-sa, namespace: openshift-cluster-csi-drivers}
---
apiVersion: v1
kind: Secret
metadata: {name: openstack-cloud-credentials, namespace: openshift-cluster-csi-drivers}
stringData:
  clouds.yaml: |
    clouds:
      openstack:
        auth:
          auth_url: ${AUTH_URL}
          username: ${USERNAME}
          password: ${PASSWORD}
          project_name: ${PROJECT_NAME}
          user_domain_name: Default
          project_domain_name: Default
        region_name: ${REGION}
        identity_api_version: "3"
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cloud-conf, namespace: openshift-cluster-csi-drivers}
data:
  enable_topology: "false"
  cloud.conf: |
    [Global]
    use-clouds  = true
    clouds-file = /etc/kubernetes/secret/clouds.yaml
    cloud       = openstack
    ca-file     = /etc/kubernetes/static-pod-resources/configmaps/cloud-config/ca-bundle.pem

    [BlockStorage]
    ignore-volume-az = yes
---
apiVersion: v1
kind: ConfigMap
metadata: {name: cloud-provider-config, namespace: openshift-cluster-csi-drivers}
data: {ca-bundle.pem: "${CA}"}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cinder-csi-driver-controller, namespace: openshift-cluster-csi-drivers}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi-driver-controller}}
  template:
    metadata: {labels: {app: openstack-cinder-csi-driver-controller}}
    spec:
      serviceAccountName: openstack-cinder-csi-driver-controller-sa
      containers:
        - name: csi-driver
          image: quay.io/openshift/origin-openstack-cinder-csi-driver:4.22
          args:
            - /bin/cinder-csi-plugin
            - --provide-controller-service=true
            - --provide-node-service=false
            - --endpoint=$(CSI_ENDPOINT)
            - --http-endpoint=localhost:8202
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster=example-x7k2p
            - --with-topology=$(ENABLE_TOPOLOGY)
            - --v=2
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/kubernetes/config/cloud.conf}
            - {name: ENABLE_TOPOLOGY, valueFrom: {configMapKeyRef: {name: cloud-conf, key: enable_topology}}}
          volumeMounts:
            - {name: cacert, mountPath: /etc/kubernetes/static-pod-resources/configmaps/cloud-config}
            - {name: config-cinderplugin, mountPath: /etc/kubernetes/config, readOnly: true}
            - {name: secret-cinderplugin, mountPath: /etc/kubernetes/secret, readOnly: true}
            - {name: socket-dir, mountPath: /csi}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cacert, configMap: {name: cloud-provider-config, optional: true, items: [{key: ca-bundle.pem, path: ca-bundle.pem}]}}
        - {name: config-cinderplugin, configMap: {name: cloud-conf, items: [{key: cloud.conf, path: cloud.conf}]}}
        - {name: secret-cinderplugin, secret: {secretName: openstack-cloud-credentials, items: [{key: clouds.yaml, path: clouds.yaml}]}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cinder-csi-driver-node, namespace: openshift-cluster-csi-drivers}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi-driver-node}}
  template:
    metadata: {labels: {app: openstack-cinder-csi-driver-node}}
    spec:
      hostNetwork: true
      serviceAccountName: openstack-cinder-csi-driver-node-sa
      containers:
        - name: csi-driver
          image: quay.io/openshift/origin-openstack-cinder-csi-driver:4.22
          securityContext: {privileged: true, readOnlyRootFilesystem: true}
          args:
            - /bin/cinder-csi-plugin
            - --provide-controller-service=false
            - --provide-node-service=true
            - --endpoint=$(CSI_ENDPOINT)
            - --cloud-config=$(CLOUD_CONFIG)
            - --with-topology=$(ENABLE_TOPOLOGY)
            - --v=2
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/kubernetes/config/cloud.conf}
            - {name: ENABLE_TOPOLOGY, valueFrom: {configMapKeyRef: {name: cloud-conf, key: enable_topology}}}
          volumeMounts:
            - {name: cacert, mountPath: /etc/kubernetes/static-pod-resources/configmaps/cloud-config}
            - {name: config-cinderplugin, mountPath: /etc/kubernetes/config, readOnly: true}
            - {name: secret-cinderplugin, mountPath: /etc/kubernetes/secret, readOnly: true}
            - {name: socket-dir, mountPath: /csi}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cacert, configMap: {name: cloud-provider-config, optional: true, items: [{key: ca-bundle.pem, path: ca-bundle.pem}]}}
        - {name: config-cinderplugin, configMap: {name: cloud-conf, items: [{key: cloud.conf, path: cloud.conf}]}}
        - {name: secret-cinderplugin, secret: {secretName: openstack-cloud-credentials, items: [{key: clouds.yaml, path: clouds.yaml}]}}
