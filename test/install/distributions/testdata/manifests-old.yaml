# The manifests of v1.23. Every controller has an account of its own, and only that of the service controller may write the status of Services.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: system:cloud-controller-manager}
rules:
  - {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [get, create, update]}
  - {apiGroups: [""], resources: [events], verbs: [create, patch, update]}
  - {apiGroups: [""], resources: [nodes], verbs: ["*"]}
  - {apiGroups: [""], resources: [nodes/status], verbs: [patch]}
  - {apiGroups: [""], resources: [services], verbs: [list, patch, update, watch]}
  - {apiGroups: [""], resources: [serviceaccounts], verbs: [create, get]}
  - {apiGroups: [""], resources: [serviceaccounts/token], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumes], verbs: ["*"]}
  - {apiGroups: [""], resources: [endpoints], verbs: [create, get, list, watch, update]}
  - {apiGroups: [""], resources: [configmaps, secrets], verbs: [get, list, watch]}
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
stringData:
  cloud.conf: |
    [Global]
    username = ${USERNAME}
    password = ${PASSWORD}
    domain-name = Default
    auth-url = ${KEYSTONE}
    tenant-id = ${PROJECT_ID}
    region = ${REGION}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system, labels: {k8s-app: openstack-cloud-controller-manager}}
spec:
  selector: {matchLabels: {k8s-app: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {k8s-app: openstack-cloud-controller-manager}}
    spec:
      hostNetwork: true
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: docker.io/k8scloudprovider/openstack-cloud-controller-manager:v1.23.0
          args:
            - /bin/openstack-cloud-controller-manager
            - --v=1
            - --cloud-config=$(CLOUD_CONFIG)
            - --cloud-provider=openstack
            - --use-service-account-credentials=true
            - --bind-address=127.0.0.1
          env: [{name: CLOUD_CONFIG, value: /etc/config/cloud.conf}]
          volumeMounts:
            - {name: k8s-certs, mountPath: /etc/kubernetes/pki, readOnly: true}
            - {name: ca-certs, mountPath: /etc/ssl/certs, readOnly: true}
            - {name: cloud-config-volume, mountPath: /etc/config, readOnly: true}
            - {name: flexvolume-dir, mountPath: /usr/libexec/kubernetes/kubelet-plugins/volume/exec}
      volumes:
        - {name: flexvolume-dir, hostPath: {path: /usr/libexec/kubernetes/kubelet-plugins/volume/exec, type: DirectoryOrCreate}}
        - {name: k8s-certs, hostPath: {path: /etc/kubernetes/pki, type: DirectoryOrCreate}}
        - {name: ca-certs, hostPath: {path: /etc/ssl/certs, type: DirectoryOrCreate}}
        - {name: cloud-config-volume, secret: {secretName: cloud-config}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: csi-cinder-controllerplugin, namespace: kube-system}
spec:
  selector: {matchLabels: {app: csi-cinder-controllerplugin}}
  template:
    metadata: {labels: {app: csi-cinder-controllerplugin}}
    spec:
      serviceAccountName: csi-cinder-controller-sa
      containers:
        - name: cinder-csi-plugin
          image: docker.io/k8scloudprovider/cinder-csi-plugin:v1.21.0
          args: [/bin/cinder-csi-plugin, --nodeid=$(NODE_ID), --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG), --cluster=$(CLUSTER_NAME)]
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
            - {name: CLUSTER_NAME, value: kubernetes}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, emptyDir: {}}
        - {name: secret-cinderplugin, secret: {secretName: cloud-config}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: csi-cinder-nodeplugin, namespace: kube-system}
spec:
  selector: {matchLabels: {app: csi-cinder-nodeplugin}}
  template:
    metadata: {labels: {app: csi-cinder-nodeplugin}}
    spec:
      hostNetwork: true
      serviceAccountName: csi-cinder-node-sa
      containers:
        - name: cinder-csi-plugin
          image: docker.io/k8scloudprovider/cinder-csi-plugin:v1.21.0
          securityContext: {privileged: true}
          args: [/bin/cinder-csi-plugin, --nodeid=$(NODE_ID), --endpoint=$(CSI_ENDPOINT), --cloud-config=$(CLOUD_CONFIG)]
          env:
            - {name: NODE_ID, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            - {name: CSI_ENDPOINT, value: "unix://csi/csi.sock"}
            - {name: CLOUD_CONFIG, value: /etc/config/cloud.conf}
          volumeMounts:
            - {name: socket-dir, mountPath: /csi}
            - {name: secret-cinderplugin, mountPath: /etc/config, readOnly: true}
      volumes:
        - {name: socket-dir, hostPath: {path: /var/lib/kubelet/plugins/cinder.csi.openstack.org, type: DirectoryOrCreate}}
        - {name: secret-cinderplugin, secret: {secretName: cloud-config}}
