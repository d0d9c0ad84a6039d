package explain_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	coordination "k8s.io/api/coordination/v1"
	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/cli/commands/status"
	"underlay/cli/explain"
	"underlay/internal/lists"
	"underlay/internal/neutron"
	"underlay/internal/testing/cloudtest"
	"underlay/internal/testing/kubetest"
	"underlay/pkg/openstack"
	simulator "underlay/sandbox/openstack"
)

// healthyCluster has three nodes that joined a day ago and run kube-proxy.
type healthyCluster struct {
	*cluster
	// adjustReader, if not nil, changes the reader before each check.
	adjustReader func(*explain.Reader)
}

func runOnHealthyCluster(t *testing.T, cases map[string]func(*healthyCluster)) {
	for name, run := range cases {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &healthyCluster{cluster: newCluster(t, 3)}
				for _, server := range w.servers {
					w.create(kubeProxyPod(server.Name))
				}
				time.Sleep(24 * time.Hour)
				run(w)
			})
		})
	}
}

// wantNoAlarm checks that status lists nothing as not serving, and that explain would not exit with 2, neither for the
// cluster nor for any Service, node or claim.
func (w *healthyCluster) wantNoAlarm(moment string) {
	w.t.Helper()
	ctx := w.t.Context()
	reader := func() *explain.Reader {
		r := w.reader()
		if w.adjustReader != nil {
			w.adjustReader(r)
		}
		return r
	}
	report, err := status.Of(ctx, reader(), "")
	w.must(err)
	for _, o := range report.Outages {
		w.t.Errorf("%s: status lists %v as not serving: %s: %s: %s", moment, o.Affects, o.Hop, o.Evidence, o.Cause)
	}
	overview, err := reader().Cluster(ctx)
	w.must(err)
	for _, f := range overview.Findings {
		if f.State == explain.Broken || f.State == explain.Degraded || f.State == explain.Unknown {
			w.t.Errorf("%s: explain reports %v: %s: %s", moment, f.Objects, f.Evidence, f.Cause)
		} else {
			w.t.Logf("%s: explain mentions %v: %s", moment, f.Objects, f.Evidence)
		}
	}
	check := func(chain *explain.Chain, err error) {
		w.t.Helper()
		w.must(err)
		if h := chain.BrokenHop(); h != nil {
			w.t.Errorf("%s: explain of %s %s exits with 2: %s is %s: %s", moment, chain.Kind, chain.Name, h.Hop, h.State, h.Evidence)
		}
	}
	check(reader().Service(ctx, "shop", "web"))
	for _, route := range report.Nodes {
		check(reader().Node(ctx, route.Node))
	}
	claims, err := w.kube.CoreV1().PersistentVolumeClaims("shop").List(ctx, metav1.ListOptions{})
	w.must(err)
	for _, claim := range lists.Pointers(claims.Items) {
		check(reader().Claim(ctx, "shop", claim.Name))
	}
}

func runningStatus() v1.PodStatus {
	return v1.PodStatus{Phase: v1.PodRunning, Conditions: []v1.PodCondition{{Type: v1.PodReady, Status: v1.ConditionTrue}}}
}

// starting makes the pod a new one, whose container is being created.
func starting(pod *v1.Pod) *v1.Pod {
	pod.CreationTimestamp, pod.Status = metav1.Now(), v1.PodStatus{Phase: v1.PodPending}
	return stuck(pod, "ContainerCreating")
}

func kubeProxyPod(node string) *v1.Pod {
	return &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "kube-system", Name: "kube-proxy-" + node, Labels: map[string]string{"k8s-app": "kube-proxy"},
			CreationTimestamp: metav1.Now(),
			OwnerReferences: []metav1.OwnerReference{
				{APIVersion: "apps/v1", Kind: "DaemonSet", Name: "kube-proxy", UID: "uid-of-kube-proxy", Controller: new(true)},
			},
		},
		Spec: v1.PodSpec{NodeName: node, HostNetwork: true}, Status: runningStatus(),
	}
}

func (w *healthyCluster) removePod(namespace, name string) {
	w.must(w.kube.Tracker().Delete(v1.SchemeGroupVersion.WithResource("pods"), namespace, name))
}

func (w *healthyCluster) updateNode(name string, change func(*v1.Node)) {
	kubetest.Update(w.t, w.kube.CoreV1().Nodes(), name, change)
}

func (w *healthyCluster) updateEndpoints(change func(*discovery.EndpointSlice)) {
	kubetest.Update(w.t, w.kube.DiscoveryV1().EndpointSlices("shop"), "web-1", change)
}

func (w *healthyCluster) reconcile() {
	w.serve(kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), "web"))
}

// deploy creates a Service with a running pod on each of the first nodes, and waits until its members have been checked.
func (w *healthyCluster) deploy(s *v1.Service, nodes int) {
	w.create(s, w.pods("web", nodes))
	for i := range nodes {
		w.create(w.runningPod(i))
	}
	w.reconcile()
	time.Sleep(10 * time.Minute)
}

func (w *healthyCluster) runningPod(node int) *v1.Pod {
	pod := w.pod("web", node)
	pod.Status.Phase = v1.PodRunning
	return pod
}

// setNodeReady sets the Ready condition, and the taint that the node lifecycle controller derives from it.
func setNodeReady(n *v1.Node, status v1.ConditionStatus, reason string) {
	*lists.First(n.Status.Conditions, func(c v1.NodeCondition) bool { return c.Type == v1.NodeReady }) =
		v1.NodeCondition{Type: v1.NodeReady, Status: status, Reason: reason, LastTransitionTime: metav1.Now()}
	n.Spec.Taints = slices.DeleteFunc(n.Spec.Taints, func(t v1.Taint) bool {
		return t.Key == v1.TaintNodeNotReady || t.Key == v1.TaintNodeUnreachable
	})
	keys := map[v1.ConditionStatus]string{v1.ConditionFalse: v1.TaintNodeNotReady, v1.ConditionUnknown: v1.TaintNodeUnreachable}
	if key := keys[status]; key != "" {
		addTaint(n, key)
	}
}

func addTaint(n *v1.Node, key string) {
	n.Spec.Taints = append(n.Spec.Taints, v1.Taint{Key: key, Effect: v1.TaintEffectNoSchedule})
}

// loseContact does what the node lifecycle controller does when a kubelet stops reporting.
func (w *healthyCluster) loseContact(name string) {
	w.updateNode(name, func(n *v1.Node) { setNodeReady(n, v1.ConditionUnknown, "NodeStatusUnknown") })
	kubetest.Update(w.t, w.kube.CoreV1().Pods("kube-system"), "kube-proxy-"+name, func(p *v1.Pod) {
		p.Status.Conditions[0].Status = v1.ConditionFalse
	})
}

// newGroup creates a security group that allows all egress, and the given IPv4 ingress.
func (w *healthyCluster) newGroup(name string, ingress ...neutron.RuleMatch) string {
	group, err := w.client.CreateSecurityGroup(w.t.Context(), name, "", false)
	w.must(err)
	for _, rule := range ingress {
		rule.Direction, rule.EtherType = "ingress", "IPv4"
		w.must(w.client.CreateRules(w.t.Context(), group.ID, "", []neutron.RuleMatch{rule}))
	}
	return group.ID
}

// boundDisk returns a bound claim of 3 GiB that a running pod uses on the first node.
func (w *healthyCluster) boundDisk(name string) *disk {
	d, volume := w.disk(), "pvc-"+name
	size := v1.ResourceList{v1.ResourceStorage: resource.MustParse("3Gi")}
	d.claim.Name, d.claim.Spec.VolumeName, d.claim.Spec.Resources.Requests = name, volume, size
	d.claim.Status = v1.PersistentVolumeClaimStatus{Phase: v1.ClaimBound, Capacity: size}
	d.class.Name, d.claim.Spec.StorageClassName = "class-"+name, new("class-"+name)
	d.volume.Name, d.volume.Spec.ClaimRef.Name, d.volume.Spec.Capacity, d.volume.Status.Phase = volume, name, size, v1.VolumeBound
	d.attachment.Name, d.attachment.Spec.Source.PersistentVolumeName = "csi-"+name, &volume
	d.pod.Name, d.pod.Spec.Volumes[0].PersistentVolumeClaim.ClaimName, d.pod.Status = "user-of-"+name, name, runningStatus()
	return d
}

// addressGroupCloud shows the rules for the nodes' subnet as rules for an address group, which the simulator does not have.
type addressGroupCloud struct{ *cloudtest.Cloud }

func (c addressGroupCloud) Transport() http.RoundTripper { return c }

func (c addressGroupCloud) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.Cloud.Transport().RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	body = bytes.ReplaceAll(body, []byte(`"remote_ip_prefix":"`+nodeCIDR+`"`), []byte(`"remote_address_group_id":"nodes"`))
	changed := *response
	changed.Body, changed.ContentLength = io.NopCloser(bytes.NewReader(body)), int64(len(body))
	return &changed, nil
}

func TestHealthy_UnusualClusters(t *testing.T) {
	runOnHealthyCluster(t, map[string]func(*healthyCluster){
		"NodePorts opened by protocol number, in two ranges, for an address group": func(w *healthyCluster) {
			w.configure("create-monitor=true", "manage-security-groups=false")
			w.allow(neutron.RuleMatch{Protocol: "6", PortMin: 30000, PortMax: 30099, RemotePrefix: nodeCIDR})
			w.allow(neutron.RuleMatch{Protocol: "6", PortMin: 30100, PortMax: 32767, RemotePrefix: nodeCIDR})
			w.deploy(newService("web"), 3)
			w.wantNoAlarm("with a prefix")
			w.adjustReader = func(r *explain.Reader) {
				r.Cloud = cloudtest.Client(w.t, addressGroupCloud{w.cloud}, openstack.New, openstack.Options{})
			}
			w.wantNoAlarm("with an address group")
		},
		"no port security": func(w *healthyCluster) {
			for _, server := range w.servers {
				w.cloud.SetPortSecurity(server.PortIDs[0], false)
			}
			w.deploy(newService("web"), 3)
			w.wantNoAlarm("at rest")
		},
		"a second interface on a storage network": func(w *healthyCluster) {
			network := w.cloud.AddNetwork(simulator.NetworkSpec{Name: "storage", Subnets: []string{"172.20.0.0/24"}})
			closed := w.newGroup("storage-clients")
			for i, server := range w.servers {
				address := fmt.Sprint("172.20.0.", 10+i)
				port := w.cloud.AddPort(simulator.PortSpec{
					NetworkID: network.ID, FixedIPs: []string{address}, DeviceID: server.ID, DeviceOwner: "compute:nova",
				})
				w.cloud.SetPortStatus(port, "ACTIVE")
				w.must(w.client.SetPortGroups(w.t.Context(), port, w.revision(port), []string{closed}))
				w.updateNode(server.Name, func(n *v1.Node) {
					n.Status.Addresses = append(n.Status.Addresses, v1.NodeAddress{Type: v1.NodeInternalIP, Address: address})
				})
			}
			w.deploy(newService("web"), 3)
			w.wantNoAlarm("at rest")
		},
		"an ingress controller on the host network of dedicated nodes": func(w *healthyCluster) {
			s, slice := newService("web"), w.pods("web", 2)
			local(s)
			s.Spec.Ports[0].TargetPort, s.Spec.Ports[1].TargetPort = intstr.FromString("http"), intstr.FromString("https")
			slice.Ports[0].Port, slice.Ports[1].Port = new(int32(80)), new(int32(443))
			for i, server := range w.servers[:2] {
				w.updateNode(server.Name, func(n *v1.Node) { addTaint(n, "example.org/ingress") })
				pod := w.runningPod(i)
				pod.Spec.HostNetwork, pod.Status.PodIP, pod.Status.HostIP = true, server.Addresses[0], server.Addresses[0]
				pod.Spec.Containers[0].Ports = []v1.ContainerPort{
					{Name: "http", ContainerPort: 80, HostPort: 80}, {Name: "https", ContainerPort: 443, HostPort: 443},
				}
				slice.Endpoints[i].Addresses = server.Addresses
				w.create(pod)
			}
			w.cloud.SetBackendAnswers(w.servers[2].Addresses[0], 0, false)
			w.create(s, slice)
			w.reconcile()
			time.Sleep(10 * time.Minute)
			w.wantNoAlarm("at rest")
		},
		"a Service without a selector that leads to a server": func(w *healthyCluster) {
			s, slice := newService("web"), w.pods("web", 0)
			s.Spec.Selector, slice.Endpoints = nil, []discovery.Endpoint{{Addresses: w.cloud.Boot("database").Addresses}}
			w.create(s, slice)
			w.reconcile()
			time.Sleep(10 * time.Minute)
			w.wantNoAlarm("at rest")
		},
		"internal DNS on ovn with source ranges and without kube-proxy": func(w *healthyCluster) {
			for _, server := range w.servers {
				w.removePod("kube-system", "kube-proxy-"+server.Name)
			}
			w.installCilium("kube-proxy-replacement=true", "routing-mode=native", "ipam=kubernetes", "ipv4-native-routing-cidr=10.244.0.0/16")
			w.configure("lb-provider=ovn", "lb-method=SOURCE_IP_PORT", "create-monitor=true", "manage-security-groups=true")
			s, slice := newService("web"), w.pods("web", 3)
			private(s)
			s.Spec.LoadBalancerSourceRanges, s.Spec.Ports, slice.Ports = []string{nodeCIDR, "172.16.0.0/12"}, nil, nil
			var ports []v1.ContainerPort
			for name, protocol := range map[string]v1.Protocol{"dns": v1.ProtocolUDP, "dns-tcp": v1.ProtocolTCP} {
				port := v1.ServicePort{Name: name, Protocol: protocol, Port: 53, NodePort: 30053, TargetPort: intstr.FromInt32(53)}
				s.Spec.Ports = append(s.Spec.Ports, port)
				slice.Ports = append(slice.Ports, discovery.EndpointPort{Name: &name, Protocol: &protocol, Port: new(int32(53))})
				ports = append(ports, v1.ContainerPort{Name: name, Protocol: protocol, ContainerPort: 53})
			}
			for i := range w.servers {
				pod := w.runningPod(i)
				pod.Spec.Containers[0].Ports = ports
				w.create(pod)
			}
			w.create(s, slice)
			w.reconcile()
			time.Sleep(10 * time.Minute)
			w.wantNoAlarm("at rest")
		},
		"a virtual kubelet": func(w *healthyCluster) {
			// A virtual kubelet runs in a pod, and reports that pod's address.
			n := kubetest.NewNode("virtual-kubelet")
			n.Labels = map[string]string{"type": "virtual-kubelet", v1.LabelNodeExcludeBalancers: "true"}
			n.Spec.Taints = []v1.Taint{{Key: "virtual-kubelet.io/provider", Value: "batch", Effect: v1.TaintEffectNoSchedule}}
			n.Status.Addresses = []v1.NodeAddress{{Type: v1.NodeInternalIP, Address: "10.244.0.9"}}
			n.Status.Conditions = append(n.Status.Conditions,
				v1.NodeCondition{Type: v1.NodeNetworkUnavailable, Status: v1.ConditionFalse, Reason: "RouteCreated"})
			w.create(n)
			w.deploy(newService("web"), 3)
			w.wantNoAlarm("at rest")
		},
		"a summary route to a VPN, and a keepalived address": func(w *healthyCluster) {
			vpn := w.cloud.Boot("vpn")
			w.cloud.SetAddressPairs(vpn.PortIDs[0], simulator.AddressPairState{IPAddress: "10.0.0.0/8"})
			w.route("10.0.0.0/8", vpn.Addresses[0])
			const shared = "192.168.15.250"
			w.cloud.AddPort(simulator.PortSpec{Name: "keepalived", NetworkID: w.cloud.Nodes.ID, FixedIPs: []string{shared}})
			for i, server := range w.servers {
				w.cloud.SetAddressPairs(server.PortIDs[0],
					simulator.AddressPairState{IPAddress: fmt.Sprintf(podCIDR, i)}, simulator.AddressPairState{IPAddress: shared})
			}
			w.deploy(newService("web"), 3)
			w.wantNoAlarm("at rest")
		},
		"unused, unbound, released and shared volumes": func(w *healthyCluster) {
			w.deploy(newService("web"), 3)
			unused, unbound, released, shared := w.boundDisk("unused"), w.boundDisk("unbound"), w.boundDisk("released"), w.boundDisk("shared")
			unused.pod, unused.attachment, unused.attached = nil, nil, false
			w.add(unused)

			unbound.waitsForFirstConsumer()
			unbound.pod, unbound.claim.Status = nil, v1.PersistentVolumeClaimStatus{Phase: v1.ClaimPending}
			w.add(unbound)

			released.volume.Status.Phase = v1.VolumeReleased
			released.volume.Spec.PersistentVolumeReclaimPolicy = v1.PersistentVolumeReclaimRetain
			w.create(released.volume)

			w.cloud.AddVolumeType(simulator.VolumeTypeSpec{Name: "multiattach", Multiattach: true})
			shared.id = w.cloud.AddVolume(simulator.VolumeSpec{Name: shared.volume.Name, SizeGiB: 3, Type: "multiattach"})
			modes, block := []v1.PersistentVolumeAccessMode{v1.ReadWriteMany}, new(v1.PersistentVolumeBlock)
			shared.claim.Spec.AccessModes, shared.claim.Spec.VolumeMode = modes, block
			shared.volume.Spec.AccessModes, shared.volume.Spec.VolumeMode, shared.volume.Spec.CSI.VolumeHandle = modes, block, shared.id
			w.add(shared)
			pod, attachment := shared.pod.DeepCopy(), shared.attachment.DeepCopy()
			pod.Name, pod.Spec.NodeName, attachment.Name, attachment.Spec.NodeName = "second-user", "worker-1", "csi-second", "worker-1"
			w.create(pod, attachment)
			w.cloud.AttachVolumeOutOfBand(w.servers[1].ID, shared.id)
			w.wantNoAlarm("at rest")
		},
	})
}

func TestHealthy_DuringOperations(t *testing.T) {
	runOnHealthyCluster(t, map[string]func(*healthyCluster){
		"a rolling update with the policy Local": func(w *healthyCluster) {
			s := newService("web")
			local(s)
			w.cloud.SetBackendAnswers(w.servers[1].Addresses[0], 0, false)
			w.cloud.SetBackendAnswers(w.servers[2].Addresses[0], 0, false)
			w.deploy(s, 1)

			// The new pod is ready. The old one serves during its preStop hook, but kube-proxy fails the health checks at once.
			replacement := w.runningPod(1)
			replacement.Status.Conditions[0].LastTransitionTime = metav1.Now()
			w.create(replacement, starting(w.pod("web", 2)))
			old := w.runningPod(0)
			old.DeletionTimestamp, old.Finalizers = new(metav1.NewTime(time.Now().Add(2*time.Minute))), []string{"example.org/wait"}
			w.removePod("shop", old.Name)
			w.create(old)
			w.updateEndpoints(func(slice *discovery.EndpointSlice) {
				slice.Endpoints = w.pods("web", 2).Endpoints
				slice.Endpoints[0].Conditions = discovery.EndpointConditions{Ready: new(false), Serving: new(true), Terminating: new(true)}
			})
			w.cloud.SetBackendAnswers(w.servers[0].Addresses[0], 0, false)
			w.cloud.SetBackendAnswers(w.servers[1].Addresses[0], 0, true)
			w.wantNoAlarm("before the controller reacts")
			w.reconcile()
			for range 6 {
				w.wantNoAlarm(fmt.Sprint(time.Until(old.DeletionTimestamp.Time), " before the old pod stops"))
				time.Sleep(10 * time.Second)
			}
		},
		"the autoscaler adds a node": func(w *healthyCluster) {
			w.deploy(newService("web"), 3)
			server := w.cloud.Boot("worker-3")
			n := kubetest.NewNode(server.Name, "10.244.3.0/24")
			n.Status.NodeInfo.SystemUUID = server.ID
			n.Status.Addresses = []v1.NodeAddress{
				{Type: v1.NodeInternalIP, Address: server.Addresses[0]}, {Type: v1.NodeHostName, Address: n.Name},
			}
			setNodeReady(n, v1.ConditionFalse, "KubeletNotReady")
			w.create(n, starting(kubeProxyPod(n.Name)))
			time.Sleep(2 * time.Second)
			w.wantNoAlarm("registered")
			w.updateNode(n.Name, func(n *v1.Node) {
				addTaint(n, v1.TaintNodeNetworkUnavailable)
				n.Status.Conditions = append(n.Status.Conditions, v1.NodeCondition{
					Type: v1.NodeNetworkUnavailable, Status: v1.ConditionTrue, Reason: "NoRouteCreated", LastTransitionTime: metav1.Now(),
				})
			})
			w.wantNoAlarm("waiting for its route")
		},
		"the autoscaler removes a node": func(w *healthyCluster) {
			w.deploy(newService("web"), 2)
			server := w.servers[2]
			w.updateNode(server.Name, func(n *v1.Node) { addTaint(n, "ToBeDeletedByClusterAutoscaler") })
			w.wantNoAlarm("tainted")
			w.reconcile()
			time.Sleep(30 * time.Second)
			w.cloud.DeleteServer(server.ID)
			w.cloud.SetBackendAnswers(server.Addresses[0], 0, false)
			time.Sleep(10 * time.Second)
			w.wantNoAlarm("the server is deleted")
			time.Sleep(40 * time.Second)
			w.loseContact(server.Name)
			w.wantNoAlarm("the node is not Ready")
		},
		"a drained node reboots": func(w *healthyCluster) {
			w.deploy(newService("web"), 2)
			server := w.servers[2]
			w.updateNode(server.Name, func(n *v1.Node) { n.Spec.Unschedulable = true; addTaint(n, v1.TaintNodeUnschedulable) })
			w.reconcile()
			time.Sleep(time.Minute)
			w.cloud.SetServerStatus(server.ID, "HARD_REBOOT")
			w.cloud.SetPortStatus(server.PortIDs[0], "DOWN")
			w.cloud.SetBackendAnswers(server.Addresses[0], 0, false)
			time.Sleep(10 * time.Second)
			w.wantNoAlarm("the node is still Ready")
			time.Sleep(40 * time.Second)
			w.loseContact(server.Name)
			w.wantNoAlarm("the node is not Ready")
			w.cloud.SetServerStatus(server.ID, "ACTIVE")
			w.cloud.SetPortStatus(server.PortIDs[0], "ACTIVE")
			time.Sleep(20 * time.Second)
			w.wantNoAlarm("the server boots")
			w.updateNode(server.Name, func(n *v1.Node) { setNodeReady(n, v1.ConditionTrue, "KubeletReady") })
			w.wantNoAlarm("the node is Ready before kube-proxy")
		},
		"a live migration": func(w *healthyCluster) {
			// The simulator has no binding profile, which Neutron shows only to administrators.
			w.deploy(newService("web"), 3)
			w.add(w.boundDisk("data"))
			w.cloud.SetServerStatus(w.servers[0].ID, "MIGRATING")
			time.Sleep(time.Minute)
			w.wantNoAlarm("the memory is being copied")
		},
		"a rolling update of kube-proxy": func(w *healthyCluster) {
			// The rules of the old pod stay in the kernel. With the policy Cluster, the health monitor connects to the NodePort.
			w.deploy(newService("web"), 3)
			w.removePod("kube-system", "kube-proxy-worker-1")
			w.wantNoAlarm("the old pod is gone")
			w.create(starting(kubeProxyPod("worker-1")))
			time.Sleep(10 * time.Second)
			w.wantNoAlarm("the new pod pulls its image")
		},
		"a Service gets another port": func(w *healthyCluster) {
			w.deploy(newService("web"), 3)
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Update: 3 * time.Second})
			w.change("web", func(s *v1.Service) {
				s.Spec.Ports = append(s.Spec.Ports, v1.ServicePort{
					Name: "alternative", Protocol: v1.ProtocolTCP, Port: 8080, NodePort: 30880, TargetPort: intstr.FromInt32(8080),
				})
			})
			w.updateEndpoints(func(slice *discovery.EndpointSlice) {
				slice.Ports = append(slice.Ports, discovery.EndpointPort{Name: new("alternative"), Port: new(int32(8080))})
			})
			w.change("web", func(s *v1.Service) { // as the controller does before its first change
				s.Status.Conditions = []metav1.Condition{{Type: "LoadBalancerReady", Status: metav1.ConditionFalse, Reason: "Provisioning"}}
			})
			s, done := kubetest.Get(w.t, w.kube.CoreV1().Services("shop"), "web"), make(chan error, 1)
			go func() { done <- w.ensure(s) }()
			for start, last := time.Now(), "ACTIVE"; len(done) == 0; time.Sleep(50 * time.Millisecond) {
				if now := w.balancer().ProvisioningStatus; now != last {
					last = now
					w.wantNoAlarm(fmt.Sprint(now, " after ", time.Since(start)))
				}
			}
			w.must(<-done)
		},
		"a failover of active and standby amphorae": func(w *healthyCluster) {
			// The API does not show the topology. One amphora serves while Octavia replaces the other.
			w.deploy(newService("web"), 3)
			w.cloud.SetLoadBalancerPace(simulator.LoadBalancerPace{Create: 4 * time.Minute})
			if !w.cloud.FailOverLoadBalancer(w.balancer().ID) {
				w.t.Fatal("the failover was refused")
			}
			time.Sleep(time.Minute)
			w.wantNoAlarm("the first amphora boots")
			time.Sleep(2 * time.Minute)
			w.members("OFFLINE")
			w.wantNoAlarm("the members have no status yet")
		},
		"a volume in use is backed up and expanded": func(w *healthyCluster) {
			w.deploy(newService("web"), 3)
			d := w.boundDisk("data")
			d.class.AllowVolumeExpansion = new(true)
			w.add(d)
			w.cloud.SetVolumeStatus(d.id, "backing-up")
			time.Sleep(20 * time.Minute)
			w.wantNoAlarm("backing-up")
			w.cloud.SetVolumeStatus(d.id, "extending")
			kubetest.Update(w.t, w.kube.CoreV1().PersistentVolumeClaims("shop"), "data", func(c *v1.PersistentVolumeClaim) {
				c.Spec.Resources.Requests = v1.ResourceList{v1.ResourceStorage: resource.MustParse("6Gi")}
				c.Status.Conditions = []v1.PersistentVolumeClaimCondition{
					{Type: v1.PersistentVolumeClaimResizing, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()},
				}
			})
			time.Sleep(5 * time.Second)
			w.wantNoAlarm("extending")
		},
		"an upgrade of the controller manager and a kubelet": func(w *healthyCluster) {
			w.deploy(newService("web"), 3)
			w.add(w.boundDisk("data"))
			w.adjustReader = func(r *explain.Reader) { r.Workloads[0].Ready = 0 }
			w.create(starting(&v1.Pod{
				ObjectMeta: metav1.ObjectMeta{Namespace: "cloud", Name: "ccm-new", Labels: map[string]string{"run": "ccm"}},
				Spec:       v1.PodSpec{NodeName: "worker-0", HostNetwork: true},
			}))
			kubetest.Update(w.t, w.kube.CoordinationV1().Leases("kube-system"), "cloud-controller-manager", func(l *coordination.Lease) {
				l.Spec.HolderIdentity, l.Spec.LeaseDurationSeconds, l.Spec.RenewTime = new(""), new(int32(1)), new(metav1.NowMicro())
			})
			time.Sleep(10 * time.Second)
			w.wantNoAlarm("the new pod pulls its image")
			// A kubelet that restarts can report NotReady until it has checked the container runtime. The containers keep running.
			w.updateNode("worker-0", func(n *v1.Node) { setNodeReady(n, v1.ConditionFalse, "KubeletNotReady") })
			time.Sleep(2 * time.Second)
			w.wantNoAlarm("the kubelet restarts")
		},
	})
}

// Traffic between pods passes, but a pod on the host network of another node cannot reach CoreDNS.
func TestNode_BlockedTrafficFromOtherNodesIsAnOutage(t *testing.T) {
	runOnHealthyCluster(t, map[string]func(*healthyCluster){
		"a control plane node with its own security group": func(w *healthyCluster) {
			// The node runs CoreDNS, and accepts only what its own programs and pods need.
			group := w.newGroup("control-plane",
				neutron.RuleMatch{Protocol: "tcp", PortMin: 6443, PortMax: 6443},
				neutron.RuleMatch{Protocol: "tcp", PortMin: 10250, PortMax: 10250, RemoteGroupID: w.group},
				neutron.RuleMatch{RemotePrefix: "10.244.0.0/16"})
			w.setGroups(2, group)
			w.allow(neutron.RuleMatch{RemoteGroupID: group})
			w.updateNode("worker-2", func(n *v1.Node) {
				n.Labels["node-role.kubernetes.io/control-plane"], n.Labels[v1.LabelNodeExcludeBalancers] = "", ""
				addTaint(n, "node-role.kubernetes.io/control-plane")
			})
			dns := w.runningPod(2)
			dns.Namespace, dns.Name, dns.Labels = "kube-system", "coredns", map[string]string{"k8s-app": "kube-dns"}
			w.create(dns)
			w.deploy(newService("web"), 2)
			w.wantVerdict(true, true)
		},
	})
}
