# A member that fails two checks in a row gets no new connections.
apiVersion: v1
kind: Service
metadata:
  name: checked
  annotations:
    loadbalancer.openstack.org/enable-health-monitor: "true"
    loadbalancer.openstack.org/health-monitor-http-path: /index.html
    loadbalancer.openstack.org/health-monitor-expected-codes: 200-299
    loadbalancer.openstack.org/health-monitor-delay: "10"
    loadbalancer.openstack.org/health-monitor-max-retries-down: "2"
spec:
  type: LoadBalancer
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
