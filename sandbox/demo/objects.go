package demo

import (
	"context"
	"fmt"
	"net/netip"
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
)

// The demo has processes where a cluster has pods. The objects here describe them, so that underlay explain sees what
// it would in a real cluster.

// openSecurityGroup adds the rules of docs/how-to/deploy.md to the nodes' group.
func (d *demo) openSecurityGroup() {
	d.cluster.Cloud.AllowIngress(simulator.IngressSpec{From: d.clusterCIDR})
	d.cluster.Cloud.AllowIngress(simulator.IngressSpec{From: netip.MustParsePrefix(sandbox.DefaultSubnet), Protocol: "tcp", PortMin: 30000, PortMax: 32767})
}

// addFlavors lets the user resize the load balancer.
func (d *demo) addFlavors() {
	d.cluster.Cloud.AddLoadBalancerFlavor("small", "amphora")
	d.cluster.Cloud.AddLoadBalancerFlavor("large", "amphora")
}

// describeController stores the flags and the cloud.conf of the controller manager in a Deployment without replicas.
func (d *demo) describeController(ctx context.Context) error {
	const secret = "cloud-config"
	_, err := d.cluster.Client.CoreV1().Secrets(metav1.NamespaceSystem).Create(ctx, &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{Name: secret}, StringData: map[string]string{"cloud.conf": d.cluster.CloudConf()},
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create Secret %s: %w", secret, err)
	}
	labels := map[string]string{"k8s-app": sandbox.ControllerName}
	pod := corev1.PodSpec{
		Containers: []corev1.Container{{
			Name: sandbox.ControllerName, Image: sandbox.ControllerName,
			Command:      []string{sandbox.ControllerName, "--cloud-provider=openstack", "--cloud-config=/etc/config/cloud.conf", "--cluster-cidr=" + d.clusterCIDR.String()},
			VolumeMounts: []corev1.VolumeMount{{Name: secret, MountPath: "/etc/config"}},
		}},
		Volumes: []corev1.Volume{{Name: secret, VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: secret}}}},
	}
	_, err = d.cluster.Client.AppsV1().Deployments(metav1.NamespaceSystem).Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: sandbox.ControllerName, Annotations: map[string]string{
			"kubernetes.io/description": "No replicas: in the demo, the controller manager is a process of your machine.",
		}},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32), Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: pod},
		},
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("create Deployment %s: %w", sandbox.ControllerName, err)
	}
	return nil
}

// webServers returns an endpoint for each node that has a web server, at the address that its first pod would have.
func webServers(o sandbox.Observation) []discovery.Endpoint {
	var all []discovery.Endpoint
	for _, node := range o.Nodes {
		if !node.Booted || len(node.PodCIDRs) == 0 {
			continue
		}
		if cidr, err := netip.ParsePrefix(node.PodCIDRs[0]); err == nil {
			all = append(all, discovery.Endpoint{
				Addresses: []string{cidr.Addr().Next().Next().String()}, NodeName: &node.Name, Conditions: discovery.EndpointConditions{Ready: new(true)},
			})
		}
	}
	return all
}

// publishEndpoints makes the web servers the endpoints of the Service, if they have changed.
func (d *demo) publishEndpoints(ctx context.Context, o sandbox.Observation) error {
	endpoints := webServers(o)
	if !d.serving || reflect.DeepEqual(endpoints, d.endpoints) {
		return nil
	}
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Name: serviceName, Labels: map[string]string{discovery.LabelServiceName: serviceName, discovery.LabelManagedBy: "underlay-demo"}},
		AddressType: discovery.AddressTypeIPv4, Endpoints: endpoints,
		Ports: []discovery.EndpointPort{{Name: new(portName), Port: new(int32(servicePort))}},
	}
	if d.clusterCIDR.Addr().Is6() {
		slice.AddressType = discovery.AddressTypeIPv6
	}
	client := d.cluster.Client.DiscoveryV1().EndpointSlices(metav1.NamespaceDefault)
	_, err := client.Create(ctx, slice, metav1.CreateOptions{})
	if apierrors.IsAlreadyExists(err) {
		_, err = client.Update(ctx, slice, metav1.UpdateOptions{})
	}
	if err != nil {
		return fmt.Errorf("write the endpoints of Service %s: %w", serviceName, err)
	}
	d.endpoints = endpoints
	return nil
}
