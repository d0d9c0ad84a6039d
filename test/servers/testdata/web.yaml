# A page that is written once, to a volume, and served by a load balancer.
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: web}
spec:
  storageClassName: csi-cinder-sc-delete
  accessModes: [ReadWriteOnce]
  resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {app: web}}
spec:
  containers:
    - name: web
      image: localhost/busybox:1
      command: [busybox, sh, -ec]
      args:
        - |
          [ -s /web/index.html ] || busybox cat /proc/sys/kernel/random/uuid >/web/index.html
          busybox sync
          exec busybox httpd -f -p 8080 -h /web
      volumeMounts: [{name: web, mountPath: /web}]
  volumes: [{name: web, persistentVolumeClaim: {claimName: web}}]
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 80, targetPort: 8080}]
