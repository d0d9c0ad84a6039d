package explain_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	kubetesting "k8s.io/client-go/testing"
)

// installCilium adds a ready agent to each node, and the ConfigMap with settings of the form "key=value".
func (cl *cluster) installCilium(settings ...string) {
	for i, server := range cl.servers {
		cl.create(&v1.Pod{
			ObjectMeta: metav1.ObjectMeta{Namespace: "cilium", Name: fmt.Sprint("cilium-", i), Labels: map[string]string{"k8s-app": "cilium"}},
			Spec:       v1.PodSpec{NodeName: server.Name, HostNetwork: true}, Status: cl.pod("web", i).Status,
		})
	}
	data := map[string]string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		data[key] = value
	}
	cl.create(&v1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "cilium", Name: "cilium-config"}, Data: data})
}

// forbidOutsideShop refuses to list a resource in any namespace but the Service's.
func (cl *cluster) forbidOutsideShop(resource string) {
	cl.kube.PrependReactor("list", resource, func(action kubetesting.Action) (bool, runtime.Object, error) {
		return action.GetNamespace() != "shop", nil, apierrors.NewForbidden(v1.Resource(resource), "", nil)
	})
}

func TestService_NetworkPolicyWithCilium(t *testing.T) {
	nodePorts := func(*v1.Service) {}
	allowNodes := func(w *cluster) { w.policy("web", fromBlock(nodeCIDR)) }
	doubted := want{cause: "not checked: web allows the nodes with an ipBlock"}
	for name, tt := range map[string]struct {
		kind    func(*v1.Service)
		arrange func(*cluster)
		want    want
	}{
		"an ipBlock of the nodes":  {nodePorts, allowNodes, doubted},
		"an ipBlock of everything": {nodePorts, func(w *cluster) { w.policy("web", fromBlock("0.0.0.0/0")) }, doubted},
		"beside kube-proxy":        {nodePorts, func(w *cluster) { allowNodes(w); w.readyKubeProxy(0); w.readyKubeProxy(1) }, doubted},
		"the agents are not seen":  {nodePorts, func(w *cluster) { allowNodes(w); w.forbidOutsideShop("pods") }, doubted},
		"Local":                    {local, allowNodes, want{}},
		"pods as members":          {direct, allowNodes, want{}},
		"no load balancer": {nodePorts, func(w *cluster) {
			allowNodes(w)
			w.change("web", func(s *v1.Service) { s.Spec.Type = v1.ServiceTypeNodePort })
		}, want{cause: "only some clients"}},
		"no rule":          {nodePorts, func(w *cluster) { w.policy("deny") }, want{"NetworkPolicy", "isolates", "port TCP/8080 without a from list"}},
		"the advised rule": {nodePorts, func(w *cluster) { w.policy("web", toPorts(intstr.FromInt32(8080), intstr.FromInt32(8443))) }, want{}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service(tt.kind)
				w.installCilium()
				tt.arrange(w)
				chain := w.web()
				w.check(chain, nil, tt.want)
				if chain.Healthy() != (tt.want == want{}) || strings.Contains(show(chain), "the ipBlock "+nodeCIDR) {
					t.Errorf("got healthy %t for\n%s", chain.Healthy(), show(chain))
				}
			})
		})
	}
}

func TestService_DirectServerReturn(t *testing.T) {
	const replaces, annotations = "kube-proxy-replacement=true ", " bpf-lb-mode-annotation=true"
	mode := func(mode string) func(*v1.Service) {
		return func(s *v1.Service) {
			metav1.SetMetaDataAnnotation(&s.ObjectMeta, "service.cilium.io/forwarding-mode", mode)
		}
	}
	udp := func(s *v1.Service) {
		s.Spec.Ports[0].Protocol, s.Spec.Ports[1].Protocol = v1.ProtocolUDP, v1.ProtocolUDP
	}
	for name, tt := range map[string]struct {
		settings string
		kind     func(*v1.Service)
		arrange  func(*cluster)
		drops    bool
	}{
		"snat":                       {settings: replaces + "bpf-lb-mode=snat"},
		"dsr":                        {settings: replaces + "bpf-lb-mode=dsr", drops: true},
		"hybrid":                     {settings: replaces + "bpf-lb-mode=hybrid", drops: true},
		"hybrid with UDP":            {settings: replaces + "bpf-lb-mode=hybrid", kind: udp},
		"kube-proxy forwards":        {settings: "kube-proxy-replacement=false bpf-lb-mode=dsr"},
		"the Service asks for it":    {settings: replaces + annotations, kind: mode("DSR"), drops: true},
		"the annotation is ignored":  {settings: replaces, kind: mode("dsr")},
		"the Service asks for snat":  {settings: replaces + "bpf-lb-mode=dsr" + annotations, kind: mode("snat")},
		"Local":                      {settings: replaces + "bpf-lb-mode=dsr", kind: local},
		"pods as members":            {settings: replaces + "bpf-lb-mode=dsr", kind: direct},
		"the ConfigMap is forbidden": {settings: replaces + "bpf-lb-mode=dsr", arrange: func(w *cluster) { w.forbidOutsideShop("configmaps") }},
		"Local, one port without NodePort": {settings: replaces + "bpf-lb-mode=dsr", kind: func(s *v1.Service) {
			local(s)
			s.Spec.Ports[0].NodePort, s.Spec.AllocateLoadBalancerNodePorts = 0, new(false)
		}},
		"port security is off": {settings: replaces + "bpf-lb-mode=dsr", arrange: func(w *cluster) {
			for _, server := range w.servers {
				w.cloud.SetPortSecurity(server.PortIDs[0], false)
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newCluster(t, 2)
				w.service(func(s *v1.Service) {
					if tt.kind != nil {
						tt.kind(s)
					}
				})
				w.installCilium(strings.Fields(tt.settings)...)
				if tt.arrange != nil {
					tt.arrange(w)
				}
				switch chain := w.web(); {
				case tt.drops:
					w.check(chain, nil, want{"node to pod", "port security drops", "#the-load-balancer-cannot-reach"})
				case strings.Contains(show(chain), "DSR"), len(chain.Unchecked) > 0:
					t.Errorf("got a finding in\n%s", show(chain))
				}
			})
		})
	}
}
