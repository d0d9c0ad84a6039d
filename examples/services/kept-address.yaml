# The floating IP outlives the Service, and the next Service of this name gets it again.
apiVersion: v1
kind: Service
metadata:
  name: kept
  annotations:
    loadbalancer.openstack.org/keep-floatingip: "true"
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
