package explore

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"underlay/internal/testing/kubetest"
	"underlay/test/explore/packet"
)

const (
	prefix       = "loadbalancer.openstack.org/"
	internalKey  = "service.beta.kubernetes.io/openstack-internal-load-balancer"
	idKey        = prefix + "load-balancer-id"
	addressKey   = prefix + "load-balancer-address"
	settingsKey  = prefix + "load-balancer-settings"
	portKey      = prefix + "port-id"
	keepKey      = prefix + "keep-floatingip"
	secretsKey   = prefix + "port.443.tls-secrets"
	ciphersKey   = prefix + "port.443.tls-ciphers"
	reencryptKey = prefix + "tls-to-members"
	httpKey      = prefix + "x-forwarded-for"
	selectorKey  = prefix + "node-selector"
	timeoutKey   = prefix + "timeout-client-data"
	delayKey     = prefix + "health-monitor-delay"
	monitorKey   = prefix + "enable-health-monitor"
	proxyKey     = prefix + "proxy-protocol"
	classKey     = prefix + "class"
	limitKey     = prefix + "max-member-nodes"
	subnetKey    = prefix + "subnet-id"
)

// The clients of each family: three outside, of which no narrow source range has the last, and one on the nodes' subnet.
// IPv4 also has one in a private network that is not the project's.
const (
	clientA, clientB, stranger    = "198.51.100.7", "192.0.2.7", "100.64.0.7"
	clientA6, clientB6, stranger6 = "2001:db8:a::7", "2001:db8:b::7", "2001:db8:c::7"
	insider, insider6             = "10.0.250.7", "2001:db8:7::fa07"
	colleague                     = "192.168.7.7"
)

// clientsOf returns the clients that have a route to an address.
func clientsOf(address string) []string {
	if ipv6(address) {
		return []string{clientA6, clientB6, stranger6, insider6}
	}
	if public(address) {
		return []string{clientA, clientB, stranger, insider}
	}
	return []string{colleague, insider}
}

// inCluster reports whether a client is on the nodes' subnet. Source ranges need not keep it out.
func inCluster(client string) bool { return client == insider || client == insider6 }

// outside reports whether a client is on the internet.
func outside(client string) bool { return !inCluster(client) && client != colleague }

var sourceRanges = map[string]string{
	"a": "198.51.100.0/24", "b": "192.0.2.0/24", "inside": subnetCIDRs["nodes"], "vpn": "192.168.0.0/16", "all": "0.0.0.0/0",
	"a6": "2001:db8:a::/64", "b6": "2001:db8:b::/64", "inside6": subnetCIDRs["nodes6"], "all6": "::/0",
}

// edits change one thing of a Service. Each is a word of a history, with its value after "=". Without a value, an edit
// takes the setting back.
var edits = map[string]func(w *world, s *v1.Service, value string){
	"ports":     (*world).setPorts,
	"ranges":    (*world).setRanges,
	"share":     (*world).share,
	"reapply":   (*world).reapply,
	"pin":       (*world).pin,
	"port":      (*world).pinPort,
	"type":      (*world).setType,
	"internal":  (*world).setInternal,
	"misspell":  (*world).misspell,
	"reencrypt": annotation(reencryptKey),
	"keep":      annotation(keepKey),
	"tls":       annotation(secretsKey),
	"http":      annotation(httpKey),
	"selector":  annotation(selectorKey),
	"limit":     annotation(limitKey),
	"replace":   annotation(replaceKey),
	"timeout":   annotation(timeoutKey),
	"delay":     annotation(delayKey),
	"class":     annotation(classKey), // cloud.conf has none, so that the Service is invalid
	"families":  (*world).setFamilies,
	"subnet":    func(w *world, s *v1.Service, value string) { annotate(s, subnetKey, w.subnetID(value)) },
	"ciphers":   annotation(ciphersKey), // HAProxy knows none of those that histories name
	"proxy":     annotation(proxyKey),
	"monitor":   annotation(monitorKey),
	"tags":      annotation(prefix + "tags"),
	"policy": func(_ *world, s *v1.Service, value string) {
		s.Spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicy(value)
	},
	"affinity": func(_ *world, s *v1.Service, value string) {
		s.Spec.SessionAffinity, s.Spec.SessionAffinityConfig = v1.ServiceAffinity(value), nil
	},
	"members": func(_ *world, s *v1.Service, value string) {
		s.Spec.AllocateLoadBalancerNodePorts = new(value != "pods")
	},
	"renumber": func(_ *world, s *v1.Service, _ string) {
		for i := range s.Spec.Ports {
			s.Spec.Ports[i].NodePort = 0
		}
	},
	"unfinalize": func(w *world, s *v1.Service, _ string) {
		if s.Finalizers = nil; !wishOf(s).served {
			w.left[key(s)] = true
		}
	},
	// As applying a copy does that was saved before the last edit.
	"undo": func(w *world, s *v1.Service, _ string) {
		if saved := w.record(key(s)).beforeEdit; saved != nil {
			w.setInternal(s, saved.Annotations[internalKey])
			s.Annotations, s.Spec = saved.Annotations, saved.Spec
		}
	},
	// As kubectl replace does with the manifest that the user wrote.
	"unannotate": func(w *world, s *v1.Service, _ string) {
		r := w.record(key(s))
		delete(s.Annotations, addressKey)
		delete(s.Annotations, settingsKey)
		annotate(s, idKey, r.shares)
		if r.inherited != "" {
			r.ignoredAddress = s.Spec.LoadBalancerIP // nothing tells any more when it was asked for
		}
		r.forged, r.mayMove = true, r.mayMove || len(w.family(key(s))) > 1
	},
}

func annotation(name string) func(*world, *v1.Service, string) {
	return func(_ *world, s *v1.Service, value string) { annotate(s, name, value) }
}

func annotate(s *v1.Service, name, value string) {
	if value == "" {
		delete(s.Annotations, name)
		return
	}
	metav1.SetMetaDataAnnotation(&s.ObjectMeta, name, value)
}

func number(text string) int { return must(strconv.Atoi(text)) }

// setPorts takes numbers; 53 is UDP.
func (w *world) setPorts(s *v1.Service, value string) {
	old := s.Spec.Ports
	s.Spec.Ports = nil
	for text := range strings.SplitSeq(value, ",") {
		port := v1.ServicePort{Protocol: v1.ProtocolTCP, Port: int32(number(text)), TargetPort: intstr.FromInt(10000 + number(text))}
		if port.Port == 53 {
			port.Protocol = v1.ProtocolUDP
		}
		if kept := find(old, func(p *v1.ServicePort) bool { return p.Port == port.Port }); kept != nil {
			port = *kept
		}
		s.Spec.Ports = append(s.Spec.Ports, port)
	}
}

func (w *world) setRanges(s *v1.Service, value string) {
	s.Spec.LoadBalancerSourceRanges = nil
	for _, name := range strings.FieldsFunc(value, func(r rune) bool { return r == ',' }) {
		s.Spec.LoadBalancerSourceRanges = append(s.Spec.LoadBalancerSourceRanges, known(w, sourceRanges, name))
	}
}

// setFamilies takes 4, 6, 4,6 or 6,4. The first family of a Service cannot change.
func (w *world) setFamilies(s *v1.Service, value string) {
	var families []v1.IPFamily
	for version := range strings.SplitSeq(value, ",") {
		families = append(families, v1.IPFamily("IPv"+version))
	}
	changesFirst := s.UID != "" && families[0] != s.Spec.IPFamilies[0]
	if !w.dual || changesFirst {
		return
	}
	if slices.Contains(families, v1.IPv4Protocol) != slices.Contains(s.Spec.IPFamilies, v1.IPv4Protocol) {
		w.record(key(s)).mayMove = true
	}
	s.Spec.IPFamilies = families
	s.Spec.IPFamilyPolicy = new(v1.IPFamilyPolicySingleStack)
	if len(families) > 1 {
		s.Spec.IPFamilyPolicy = new(v1.IPFamilyPolicyPreferDualStack)
	}
}

func (w *world) setInternal(s *v1.Service, value string) {
	if s.Annotations[internalKey] != value {
		w.record(key(s)).mayMove = true
	}
	annotate(s, internalKey, value)
}

// misspellings are keys that users write in place of an annotation that protects a Service, by their words in a history.
var misspellings = map[string]string{
	"internal":    prefix + "internal",
	"internal-lb": "service.beta.kubernetes.io/openstack-internal-loadbalancer",
	"ranges":      "service.beta.kubernetes.io/load-balancer-source-range",
	"tls":         prefix + "tls-secret",
}

// misspell sets a misspelled annotation, and removes the correct setting if the Service has it. Without a value, it
// removes all misspelled annotations.
func (w *world) misspell(s *v1.Service, word string) {
	if word == "" {
		for _, name := range misspellings {
			delete(s.Annotations, name)
		}
		return
	}
	value := "true"
	switch word {
	case "ranges":
		value = cmp.Or(strings.Join(s.Spec.LoadBalancerSourceRanges, ","), sourceRanges["a"])
		s.Spec.LoadBalancerSourceRanges = nil
	case "tls":
		value = secretName
		delete(s.Annotations, secretsKey)
	default:
		w.setInternal(s, "")
	}
	annotate(s, known(w, misspellings, word), value)
}

// share names the load balancer of another Service, the hand-made one, or the second cluster's.
func (w *world) share(s *v1.Service, with string) {
	id := map[string]string{"hand": w.made.balancer, "neighbour": w.made.neighbour.Annotations[idKey]}[with]
	if other := w.service(with); other != nil {
		id = currentID(other)
	}
	if id == "" && with != "" || id == s.Annotations[idKey] {
		return
	}
	annotate(s, idKey, id)
	r := w.record(key(s))
	r.shares, r.mayMove = id, true
	if with != "" {
		w.relate(key(s), with)
	}
	if b := w.cloud.LoadBalancer(id); !w.foreign[id] && b.ID != "" { // a copy names the load balancer of its original
		w.relate(key(s), serviceIn(b.Name))
	}
}

// pin asks for the address that a Service shows or last showed, for a hand-made floating IP, for the second cluster's,
// or for a private address.
func (w *world) pin(s *v1.Service, whose string) {
	address := map[string]string{"spare": w.made.spare, "private": "10.0.200.1", "neighbour": shown(&w.made.neighbour)}[whose]
	if strings.Contains(whose, "/") {
		address = w.lastShown[whose]
	}
	if address == "" && whose != "" {
		return
	}
	if address == s.Spec.LoadBalancerIP && w.asksLate(s) {
		return
	}
	s.Spec.LoadBalancerIP = address
	// Until the product has seen an inherited Service, it cannot tell when the address was asked for.
	if r := w.record(key(s)); r.inherited != "" && s.Annotations[settingsKey] == "" {
		r.ignoredAddress = address
		if w.occm {
			return
		}
	}
	if r := w.record(key(s)); address != "" && address != r.address {
		r.mayMove = true
	}
}

func (w *world) pinPort(s *v1.Service, value string) {
	if value != "" {
		value = w.made.port
	}
	annotate(s, portKey, value)
}

// setType takes LoadBalancer, ClusterIP, or class: a load balancer of another controller.
func (w *world) setType(s *v1.Service, value string) {
	s.Spec.Type, s.Spec.LoadBalancerClass = v1.ServiceType(value), nil
	if value == "class" {
		s.Spec.Type, s.Spec.LoadBalancerClass = v1.ServiceTypeLoadBalancer, new("example.org/other")
	}
	if value != string(v1.ServiceTypeLoadBalancer) {
		w.record(key(s)).mayMove = true
	}
}

// complete makes the fields fit the Service's type, and allocates NodePorts. None is used twice in a history.
func (w *world) complete(s *v1.Service) {
	allocate := func(port *int32, wanted bool) {
		switch {
		case !wanted:
			*port = 0
		case *port == 0:
			w.serial++
			*port = int32(30000 + w.serial)
		}
	}
	spec := &s.Spec
	balanced := spec.Type == v1.ServiceTypeLoadBalancer
	if !balanced {
		spec.ExternalTrafficPolicy, spec.AllocateLoadBalancerNodePorts, spec.LoadBalancerSourceRanges = "", nil, nil
	}
	if balanced && spec.ExternalTrafficPolicy == "" {
		spec.ExternalTrafficPolicy = v1.ServiceExternalTrafficPolicyCluster
	}
	if balanced && spec.AllocateLoadBalancerNodePorts == nil {
		spec.AllocateLoadBalancerNodePorts = new(true)
	}
	for i := range spec.Ports {
		port := &spec.Ports[i]
		allocate(&port.NodePort, balanced && *spec.AllocateLoadBalancerNodePorts)
		// A port that keeps its name keeps its NodePort.
		port.Name = fmt.Sprint("p", port.Port, "-", min(port.NodePort, 1))
	}
	allocate(&spec.HealthCheckNodePort, spec.ExternalTrafficPolicy == v1.ServiceExternalTrafficPolicyLocal)
}

func (w *world) apply(s *v1.Service, words []string) {
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		known(w, edits, name)(w, s, value)
		if r := w.records[key(s)]; r != nil {
			r.edited = append(r.edited, name)
		}
	}
	w.complete(s)
}

// service returns a copy of a Service, or nil.
func (w *world) service(name string) *v1.Service {
	w.cached = nil
	return find(w.cluster().Services, func(s *v1.Service) bool { return key(s) == name }).DeepCopy()
}

func newService(name string) *v1.Service {
	s := &v1.Service{Spec: v1.ServiceSpec{Type: v1.ServiceTypeLoadBalancer, SessionAffinity: v1.ServiceAffinityNone, IPFamilies: []v1.IPFamily{v1.IPv4Protocol}}}
	s.Namespace, s.Name, _ = strings.Cut(name, "/")
	s.Spec.Selector = map[string]string{"app": s.Name}
	return s
}

// create NAME EDIT…
func (w *world) create(args []string) {
	s := newService(args[0])
	w.setPorts(s, "80")
	w.add(s, "", args[1:])
}

// foreignAddress is what MetalLB has left in the status of a Service. It is free in the nodes' subnet.
const foreignAddress = "10.0.240.1"

// metallb NAME EDIT… creates a Service whose status has the address of another controller.
func (w *world) createWithForeignStatus(args []string) {
	if w.service(args[0]) != nil {
		return
	}
	w.create(args)
	if s := w.service(args[0]); wishOf(s).served {
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: foreignAddress, IPMode: new(v1.LoadBalancerIPModeVIP)}}
		must(w.api.CoreV1().Services(s.Namespace).UpdateStatus(w.t.Context(), s, metav1.UpdateOptions{}))
	}
}

// add creates a Service with a pod, unless the name is taken. shares is the load balancer that its manifest names.
func (w *world) add(s *v1.Service, shares string, words []string) {
	if w.service(key(s)) != nil {
		return
	}
	r := &record{shares: shares}
	w.records[key(s)] = r
	w.apply(s, words)
	r.mayMove = false
	kubetest.Create(w.t, w.api.CoreV1().Services(s.Namespace), s)
	if len(w.podsOf(key(s))) == 0 {
		w.addPod(key(s), "")
	}
}

// copy NAME FROM EDIT… applies what kubectl get -o yaml shows of a Service of this cluster or of the second one.
func (w *world) copy(args []string) {
	from, shares := w.service(args[1]), w.record(args[1]).shares
	if args[1] == "neighbour" && w.neighbour {
		from = &w.made.neighbour
	}
	if from == nil || w.service(args[0]) != nil {
		return
	}
	if shares != "" {
		w.relate(args[0], args[1])
	}
	w.add(manifest(args[0], from), shares, args[2:])
	w.record(args[0]).original = args[1]
}

// manifest is a Service with another name, without status and without what the API server has allocated.
func manifest(name string, from *v1.Service) *v1.Service {
	s := newService(name)
	s.Annotations, s.Spec.Ports = maps.Clone(from.Annotations), slices.Clone(from.Spec.Ports)
	s.Spec.IPFamilies, s.Spec.IPFamilyPolicy = from.Spec.IPFamilies, from.Spec.IPFamilyPolicy
	s.Spec.LoadBalancerIP, s.Spec.LoadBalancerSourceRanges = from.Spec.LoadBalancerIP, from.Spec.LoadBalancerSourceRanges
	s.Spec.ExternalTrafficPolicy, s.Spec.AllocateLoadBalancerNodePorts = from.Spec.ExternalTrafficPolicy, from.Spec.AllocateLoadBalancerNodePorts
	for i := range s.Spec.Ports {
		s.Spec.Ports[i].NodePort = 0
	}
	return s
}

// edit NAME EDIT…
func (w *world) edit(args []string) {
	s := w.service(args[0])
	if s == nil {
		return
	}
	old := s.DeepCopy()
	w.apply(s, args[1:])
	w.record(key(s)).beforeEdit = old.DeepCopy()
	services := w.api.CoreV1().Services(s.Namespace)
	// The class can change only together with the type.
	if old.Spec.Type == v1.ServiceTypeLoadBalancer && s.Spec.Type == old.Spec.Type && (old.Spec.LoadBalancerClass == nil) != (s.Spec.LoadBalancerClass == nil) {
		w.apply(old, []string{"type=ClusterIP"})
		between := must(services.Update(w.t.Context(), old, metav1.UpdateOptions{}))
		w.noteWishes()
		s.ResourceVersion, s.Status = between.ResourceVersion, between.Status
	}
	must(services.Update(w.t.Context(), s, metav1.UpdateOptions{}))
}

// delete NAME [force]; force removes the finalizer first.
func (w *world) delete(args []string) {
	if slices.Contains(args, "force") {
		w.edit([]string{args[0], "unfinalize"})
	}
	if s := w.service(args[0]); s != nil {
		check(w.api.CoreV1().Services(s.Namespace).Delete(w.t.Context(), s.Name, metav1.DeleteOptions{}))
	}
}

// recreate NAME EDIT… deletes a Service by force, and applies its manifest again, as a restore from a backup does.
func (w *world) recreate(args []string) {
	if s := w.service(args[0]); s != nil {
		old := *w.record(args[0])
		w.delete([]string{args[0], "force"})
		w.noteWishes()
		w.add(manifest(args[0], s), old.shares, args[1:])
		w.record(args[0]).original = cmp.Or(old.original, args[0])
	}
}

// status NAME [FROM] empties the status of a Service, or overwrites it with that of another.
func (w *world) overwriteStatus(args []string) {
	s := w.service(args[0])
	if s == nil || !wishOf(s).served {
		return
	}
	s.Status.LoadBalancer.Ingress = nil
	if len(args) > 1 && w.lastShown[args[1]] != "" {
		s.Status.LoadBalancer.Ingress = []v1.LoadBalancerIngress{{IP: w.lastShown[args[1]], IPMode: new(v1.LoadBalancerIPModeVIP)}}
	}
	w.record(args[0]).forged = true
	must(w.api.CoreV1().Services(s.Namespace).UpdateStatus(w.t.Context(), s, metav1.UpdateOptions{}))
}

// currentID is the ID in the annotation of a Service, or that of the replacement which its status names.
func currentID(s *v1.Service) string {
	id := s.Annotations[idKey]
	if c := meta.FindStatusCondition(s.Status.Conditions, "LoadBalancerReplaced"); c != nil && id != "" && strings.Contains(c.Message, id) {
		return strings.Fields(c.Message)[0]
	}
	return id
}

// shown is the address in the status of a Service, or "". Of two, it is the IPv4 address.
func shown(s *v1.Service) string {
	return cmp.Or(shownIn(s, v1.IPv4Protocol), shownIn(s, v1.IPv6Protocol))
}

// shownIn is the address of one family in the status of a Service, or "". It ignores foreignAddress.
func shownIn(s *v1.Service, family v1.IPFamily) string {
	if s == nil {
		return ""
	}
	for _, ingress := range s.Status.LoadBalancer.Ingress {
		if packet.Family(ingress.IP) == family && ingress.IP != foreignAddress {
			return ingress.IP
		}
	}
	return ""
}

func shows(s *v1.Service, address string) bool { return shownIn(s, packet.Family(address)) == address }

func portName(p v1.ServicePort) string { return fmt.Sprint(p.Protocol, "/", p.Port) }
