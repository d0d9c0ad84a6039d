# Connections may be silent for an hour, as WebSockets and database sessions are. The values are milliseconds.
apiVersion: v1
kind: Service
metadata:
  name: patient
  annotations:
    loadbalancer.openstack.org/timeout-client-data: "3600000"
    loadbalancer.openstack.org/timeout-member-data: "3600000"
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
