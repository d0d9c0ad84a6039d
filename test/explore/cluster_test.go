package explore

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"

	v1 "k8s.io/api/core/v1"
	discovery "k8s.io/api/discovery/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	"underlay/test/explore/packet"
)

const gate v1.PodConditionType = prefix + "member"

// pod SERVICE add|remove|replace [NODE]
func (w *world) pod(args []string) {
	old := w.podsOf(args[0])
	if args[1] != "remove" {
		w.addPod(args[0], strings.Join(args[2:], ""))
	}
	if args[1] != "add" && len(old) > 0 {
		w.removePod(&old[0])
	}
}

func (w *world) podsOf(service string) []v1.Pod {
	w.cached = nil
	return slices.DeleteFunc(slices.Clone(w.cluster().Pods), func(p v1.Pod) bool { return !packet.Selects(newService(service), &p) })
}

// addPod starts a pod of a Service on a node, or on the first one. A stalled node starts none.
func (w *world) addPod(service, node string) {
	s := w.service(service)
	on := find(w.cluster().Nodes, func(n *v1.Node) bool { return (node == "" || n.Name == node) && w.stalled[n.Name] == nil })
	if s == nil || on == nil {
		return
	}
	w.unsteady[on.Name] = w.unsteady[on.Name] || draining(on)
	w.serial++
	pod := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: s.Namespace, Name: fmt.Sprintf("%s-%03d", s.Name, w.serial), Labels: s.Spec.Selector},
		Spec:       v1.PodSpec{NodeName: on.Name, Containers: []v1.Container{{Name: "app", Image: "app"}}},
	}
	if w.gates && wishOf(s).pods {
		pod.Spec.ReadinessGates = []v1.PodReadinessGate{{ConditionType: gate}}
	}
	pods := w.api.CoreV1().Pods(s.Namespace)
	pod = kubetest.Create(w.t, pods, pod)
	for _, cidr := range on.Spec.PodCIDRs {
		pod.Status.PodIPs = append(pod.Status.PodIPs, v1.PodIP{IP: podAddress(cidr, 2+w.serial%250)})
	}
	pod.Status.PodIP = pod.Status.PodIPs[0].IP
	pod.Status.Conditions = []v1.PodCondition{
		{Type: v1.PodReady, Status: v1.ConditionFalse, Reason: "ReadinessGatesNotReady"},
		{Type: v1.ContainersReady, Status: v1.ConditionTrue, LastTransitionTime: metav1.Now()},
	}
	must(pods.UpdateStatus(w.t.Context(), pod, metav1.UpdateOptions{}))
}

// podAddress returns an address in the pod CIDR of a node.
func podAddress(cidr string, host int) string {
	return strings.TrimSuffix(strings.TrimSuffix(cidr, "0/24"), "/64") + fmt.Sprint(host)
}

func (w *world) removePod(pod *v1.Pod) {
	check(w.api.CoreV1().Pods(pod.Namespace).Delete(w.t.Context(), pod.Name, metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}))
}

// syncPods does the work of the kubelets and of the controller of EndpointSlices.
func (w *world) syncPods() {
	ctx := w.t.Context()
	w.cached = nil
	for _, pod := range w.cluster().Pods {
		if !packet.Has(&pod, v1.PodReady) && (len(pod.Spec.ReadinessGates) == 0 || packet.Has(&pod, gate)) {
			pod := pod.DeepCopy()
			*find(pod.Status.Conditions, func(c *v1.PodCondition) bool { return c.Type == v1.PodReady }) = v1.PodCondition{Type: v1.PodReady, Status: v1.ConditionTrue}
			must(w.api.CoreV1().Pods(pod.Namespace).UpdateStatus(ctx, pod, metav1.UpdateOptions{}))
			w.cached = nil
		}
	}
	cluster := w.cluster()
	for _, s := range cluster.Services {
		for _, family := range w.perFamily("IPv4", "IPv6") {
			w.putSlice(endpointSlice(&s, cluster.Pods, v1.IPFamily(family)))
		}
	}
}

func (w *world) putSlice(want *discovery.EndpointSlice) {
	client := w.api.DiscoveryV1().EndpointSlices(want.Namespace)
	got, err := client.Get(w.t.Context(), want.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		kubetest.Create(w.t, client, want)
	} else if !reflect.DeepEqual(got.Ports, want.Ports) || !reflect.DeepEqual(got.Endpoints, want.Endpoints) {
		got.Ports, got.Endpoints = want.Ports, want.Endpoints
		must(client.Update(w.t.Context(), got, metav1.UpdateOptions{}))
	}
}

// endpointSlice is empty for a family that the Service does not have.
func endpointSlice(s *v1.Service, pods []v1.Pod, family v1.IPFamily) *discovery.EndpointSlice {
	slice := &discovery.EndpointSlice{
		ObjectMeta:  metav1.ObjectMeta{Namespace: s.Namespace, Name: s.Name + "-" + strings.ToLower(string(family)), Labels: map[string]string{discovery.LabelServiceName: s.Name}},
		AddressType: discovery.AddressType(family),
	}
	if !slices.Contains(s.Spec.IPFamilies, family) {
		return slice
	}
	for _, p := range s.Spec.Ports {
		slice.Ports = append(slice.Ports, discovery.EndpointPort{Name: &p.Name, Protocol: &p.Protocol, Port: &p.TargetPort.IntVal})
	}
	for _, pod := range pods {
		if ready := packet.Has(&pod, v1.PodReady); packet.Selects(s, &pod) {
			ip := find(pod.Status.PodIPs, func(ip *v1.PodIP) bool { return packet.Family(ip.IP) == family })
			slice.Endpoints = append(slice.Endpoints, discovery.Endpoint{
				Addresses: []string{ip.IP}, NodeName: &pod.Spec.NodeName, Conditions: discovery.EndpointConditions{Ready: &ready, Serving: &ready},
				TargetRef: &v1.ObjectReference{Kind: "Pod", Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID},
			})
		}
	}
	return slice
}

var weakKey = sync.OnceValue(func() *rsa.PrivateKey { return must(rsa.GenerateKey(rand.Reader, 1024)) })

// secretName is the one Secret of each namespace.
const secretName = "site-cert"

// secret NAMESPACE renew|spoil|weaken|delete. A spoilt certificate does not match its key, and HAProxy refuses a weak one.
func (w *world) secret(args []string) {
	namespace, what := args[0], args[1]
	secrets := w.api.CoreV1().Secrets(namespace)
	delete(w.certificates, namespace)
	if what == "delete" {
		secrets.Delete(w.t.Context(), secretName, metav1.DeleteOptions{})
		return
	}
	w.serial++
	var key crypto.Signer = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	if what == "weaken" {
		key = weakKey()
	}
	template := &x509.Certificate{
		SerialNumber: big.NewInt(int64(w.serial)), DNSNames: []string{namespace + ".example"}, NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0),
	}
	template.Subject.CommonName = template.DNSNames[0]
	public := must(x509.CreateCertificate(rand.Reader, template, template, key.Public(), key))
	known(w, map[string]func(){
		"renew":  func() { w.certificates[namespace] = w.serial },
		"spoil":  func() { key = must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader)) },
		"weaken": func() {},
	}, what)()
	secret := &v1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: secretName}, Type: v1.SecretTypeTLS, Data: map[string][]byte{
		v1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: public}),
		v1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}),
	}}
	if _, err := secrets.Update(w.t.Context(), secret, metav1.UpdateOptions{}); err != nil {
		kubetest.Create(w.t, secrets, secret)
	}
}
