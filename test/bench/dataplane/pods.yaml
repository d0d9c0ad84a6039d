# A pod on each node: one container answers the probe, one runs the node's iperf3.
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: bench, namespace: default}
spec:
  selector:
    matchLabels: {app: bench}
  template:
    metadata:
      labels: {app: bench}
    spec:
      terminationGracePeriodSeconds: 0
      tolerations:
        - {operator: Exists}
      containers:
        - name: probe
          image: underlay.test/probe:1
          args: [serve]
        - name: iperf3
          image: underlay.test/probe:1
          command: [/usr/bin/iperf3, --server]
          volumeMounts:
            - {name: usr, mountPath: /usr, readOnly: true}
            - {name: lib, mountPath: /lib, readOnly: true}
            - {name: lib64, mountPath: /lib64, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: usr, hostPath: {path: /usr}}
        - {name: lib, hostPath: {path: /lib}}
        - {name: lib64, hostPath: {path: /lib64}}
        - {name: tmp, emptyDir: {}}
