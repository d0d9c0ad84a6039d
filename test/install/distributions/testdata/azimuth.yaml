# Cluster API's provider for OpenStack writes the two Secrets from clouds.yaml, and installs the charts in a namespace of their own.
apiVersion: v1
kind: Namespace
metadata: {name: openstack-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: cloud-controller-manager, namespace: openstack-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: system:cloud-controller-manager}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: system:cloud-controller-manager}
subjects: [{kind: ServiceAccount, name: cloud-controller-manager, namespace: openstack-system}]
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: csi-cinder-controller-sa, namespace: openstack-system}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: csi-cinder-node-sa, namespace: openstack-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: csi-provisioner-binding}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: csi-provisioner-role}
subjects: [{kind: ServiceAccount, name: csi-cinder-controller-sa, namespace: openstack-system}]
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: openstack-system}
stringData:
  clouds.yaml: |
    clouds:
      openstack:
        auth: {auth_url: "${AUTH_URL}", application_credential_id: "${APPLICATION_CREDENTIAL_ID}", application_credential_secret: "${APPLICATION_CREDENTIAL_SECRET}"}
        auth_type: v3applicationcredential
        identity_api_version: 3
        interface: public
        region_name: ${REGION}
  cacert: ${CA}
  cloud.conf: |
    [Global]
    use-clouds=true
    clouds-file=/etc/config/clouds.yaml
    cloud=openstack
    ca-file=/etc/config/cacert
    [Networking]
    internal-network-name=${NETWORK_NAME}
    [LoadBalancer]
    floating-network-id=${FLOATING_NETWORK_ID}
    [BlockStorage]
    ignore-volume-az=true
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: openstack-system, labels: {app.kubernetes.io/name: openstack-cloud-controller-manager, app.kubernetes.io/instance: ccm-openstack, app.kubernetes.io/managed-by: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cloud-controller-manager, component: controllermanager, release: ccm-openstack}}
  template:
    metadata: {labels: {app: openstack-cloud-controller-manager, component: controllermanager, release: ccm-openstack, heritage: Helm}}
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: registry.k8s.io/provider-os/openstack-cloud-controller-manager:v1.35.0
          args:
            - /bin/openstack-cloud-controller-manager
            - --v=2
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster-name=$(CLUSTER_NAME)
            - --cloud-provider=openstack
            - --use-service-account-credentials=false
            - --controllers=cloud-node,cloud-node-lifecycle,route,service
            - --bind-address=127.0.0.1
            - --use-service-account-credentials=false
          env:
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: example}
          volumeMounts:
            - {name: cloud-config-volume, mountPath: /etc/config, readOnly: true}
            - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
      volumes:
        - {name: cloud-config-volume, secret: {secretName: cloud-config}}
        - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: openstack-cinder-csi-controllerplugin, namespace: openstack-system, labels: {app: openstack-cinder-csi, component: controllerplugin, release: csi-cinder, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: controllerplugin, release: csi-cinder}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: controllerplugin, release: csi-cinder, heritage: Helm}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.35.0
          args:
            - /bin/cinder-csi-plugin
            - -v=2
            - --endpoint=$(CSI_ENDPOINT)
            - --cloud-config=$(CLOUD_CONFIG)
            - --cluster=$(CLUSTER_NAME)
            - --provide-node-service=false
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: "example"}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: cloud-config, secret: {secretName: cloud-config}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cinder-csi-nodeplugin, namespace: openstack-system, labels: {app: openstack-cinder-csi, component: nodeplugin, release: csi-cinder, heritage: Helm}}
spec:
  selector: {matchLabels: {app: openstack-cinder-csi, component: nodeplugin, release: csi-cinder}}
  template:
    metadata: {labels: {app: openstack-cinder-csi, component: nodeplugin, release: csi-cinder, heritage: Helm}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: registry.k8s.io/provider-os/cinder-csi-plugin:v1.35.0
          securityContext: {privileged: true}
          args:
            - /bin/cinder-csi-plugin
            - -v=2
            - --endpoint=$(CSI_ENDPOINT)
            - --provide-controller-service=false
            - --cloud-config=$(CLOUD_CONFIG)
          env:
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: cloud-config, mountPath: /etc/config, readOnly: true}
            - {name: cloud-config, mountPath: /etc/kubernetes, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: cloud-config, secret: {secretName: cloud-config}}
