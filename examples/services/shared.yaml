# Another port on the load balancer of another Service. Replace LOAD_BALANCER_ID with that Service's annotation.
apiVersion: v1
kind: Service
metadata:
  name: admin
  annotations:
    loadbalancer.openstack.org/load-balancer-id: LOAD_BALANCER_ID
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 8080
      targetPort: 80
