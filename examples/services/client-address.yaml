# The load balancer speaks HTTP, and passes the client's address in the header X-Forwarded-For.
apiVersion: v1
kind: Service
metadata:
  name: forwarded
  annotations:
    loadbalancer.openstack.org/x-forwarded-for: "true"
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
