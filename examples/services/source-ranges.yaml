# Only clients in these ranges may connect.
apiVersion: v1
kind: Service
metadata:
  name: office
spec:
  type: LoadBalancer
  loadBalancerSourceRanges:
    - 198.51.100.0/24
  selector:
    app: web
  ports:
    - port: 80
      targetPort: 80
