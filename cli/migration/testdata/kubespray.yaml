# Two Secrets: cloud-config is that of the driver. The controller manager's path is in a variable.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: openstack-cloud-controller-manager, namespace: kube-system}
spec:
  selector: {matchLabels: {k8s-app: openstack-cloud-controller-manager}}
  template:
    metadata: {labels: {k8s-app: openstack-cloud-controller-manager}}
    spec:
      serviceAccountName: cloud-controller-manager
      securityContext: {runAsUser: 1001}
      containers:
        - name: openstack-cloud-controller-manager
          image: mirror.example.org/k8scloudprovider/openstack-cloud-controller-manager:v1.30.0
          args: [/bin/openstack-cloud-controller-manager, --cloud-config=$(CLOUD_CONFIG), --cloud-provider=openstack, --use-service-account-credentials=true, --address=127.0.0.1]
          env: [{name: CLOUD_CONFIG, value: /etc/config/cloud.conf}]
          volumeMounts: [{name: cloud-config-volume, mountPath: /etc/config}]
      volumes: [{name: cloud-config-volume, secret: {secretName: ccm-cloud-config}}]
---
apiVersion: v1
kind: Secret
metadata: {name: cloud-config, namespace: kube-system}
data: {cloud.conf: W0Jsb2NrU3RvcmFnZV0K}
---
apiVersion: v1
kind: Secret
metadata: {name: ccm-cloud-config, namespace: kube-system}
data: {cloud.conf: W0xvYWRCYWxhbmNlcl0KbWFuYWdlLXNlY3VyaXR5LWdyb3Vwcz10cnVlCg==}
