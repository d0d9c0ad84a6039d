package kept

import "underlay/pkg/loadbalancer/internal/stored"

// Earlier releases recorded the Service's healthCheckNodePort in the load-balancer-settings annotation. The entry shows
// that a monitor with an operator's name was meant to query kube-proxy.

func hasRecordedHealthCheckPort(last *stored.Settings) bool {
	return last.HealthCheckNodePort.HasValue()
}

func isRecordedHealthCheckPort(last *stored.Settings, number int) bool {
	return last.HealthCheckNodePort.Is(stored.NumberOf(number))
}
