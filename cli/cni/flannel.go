package cni

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"underlay/internal/lists"
	"underlay/internal/text"
)

const (
	flannelKey = "net-conf.json"
	// flannelPrefix begins the annotations that flannel writes on its Node when it starts (pkg/subnet/kube/annotations.go).
	flannelPrefix = "flannel.alpha.coreos.com/"
)

// flannelConfig has the fields of net-conf.json. Like flannel, encoding/json ignores the case of their names.
type flannelConfig struct {
	Network, IPv6Network string
	EnableIPv6           bool
	Backend              struct {
		Type          string
		Port          int
		DirectRouting bool
	}
}

var flannelPools = map[string]Pool{
	"vxlan":     {Mode: Tunnel, Encapsulation: VXLAN, TunnelPort: 8472},
	"ipip":      {Mode: Tunnel, Encapsulation: IPIP},
	"udp":       {Mode: Tunnel, Encapsulation: UDP, TunnelPort: 8285},
	"wireguard": {Mode: Tunnel, Encapsulation: WireGuard},
	"ipsec":     {Mode: Tunnel, Encapsulation: IPsec},
	"host-gw":   {Mode: Direct},
	"alloc":     {Mode: ViaRouter},
}

// flannelBackends returns the backends that flannel has started with on the nodes.
func flannelBackends(nodes []v1.Node) []string {
	all := lists.Map(lists.Pointers(nodes), func(node *v1.Node) string { return node.Annotations[flannelPrefix+"backend-type"] })
	return lists.Unique(slices.DeleteFunc(all, func(backend string) bool { return backend == "" }))
}

func newFlannel(backend string, cidrs []netip.Prefix) (*Plugin, error) {
	pool, known := flannelPools[backend]
	if !known {
		return nil, fmt.Errorf("the backend %q of flannel is not supported", backend)
	}
	return &Plugin{
		Name: Flannel, Pools: poolsLike(pool, cidrs), modeWithoutTunnel: Direct,
		addressAnnotations: []string{flannelPrefix + "public-ip", flannelPrefix + "public-ipv6"},
		turnOff: func(Mode, []netip.Prefix) []text.Command {
			return []text.Command{"# set the backend of flannel to host-gw: docs/how-to/use-native-routing.md#configure-the-network-plugin"}
		},
	}, nil
}

// embedsFlannel reports whether the nodes run the flannel that is part of k3s. Its annotations are not enough to tell, because
// flannel leaves them behind when it is removed.
func embedsFlannel(nodes []v1.Node) bool {
	return len(flannelBackends(nodes)) > 0 && !slices.ContainsFunc(lists.Pointers(nodes), func(node *v1.Node) bool {
		version := node.Status.NodeInfo.KubeletVersion
		isAnnotated := node.Annotations[flannelPrefix+"backend-type"] != ""
		isOtherDistribution := version != "" && !strings.Contains(version, "k3s")
		isTurnedOff := strings.Contains(node.Annotations["k3s.io/node-args"], `"--flannel-backend","none"`)
		return isAnnotated && isOtherDistribution || isTurnedOff
	})
}

// embeddedFlannel returns the flannel that is part of another program, as in k3s.
func embeddedFlannel(nodes []v1.Node) (*Plugin, error) {
	backends := flannelBackends(nodes)
	if len(backends) > 1 {
		return nil, errors.New("the nodes run flannel with different backends, which cannot reach each other: " + strings.Join(backends, ", "))
	}
	return newFlannel(backends[0], nil)
}

func (r Reader) readFlannel(ctx context.Context, a agent, nodes []v1.Node) (*Plugin, error) {
	settings, err := r.flannelConfigMap(ctx, a)
	if err != nil {
		return nil, err
	}
	var config flannelConfig
	if err := json.Unmarshal([]byte(settings.Data[flannelKey]), &config); err != nil {
		return nil, fmt.Errorf("read %s of ConfigMap %s/%s: %w", flannelKey, a.Namespace, settings.Name, err)
	}
	cidrs, backend := parsePrefixes(config.Network), strings.ToLower(config.Backend.Type)
	if config.EnableIPv6 {
		cidrs = append(cidrs, parsePrefixes(config.IPv6Network)...)
	}
	if other := slices.DeleteFunc(flannelBackends(nodes), func(b string) bool { return b == backend }); len(other) > 0 && backend != "alloc" {
		return nil, fmt.Errorf("flannel still runs with the backend %s on some nodes, but ConfigMap %s/%s has %s", other[0], a.Namespace, settings.Name, backend)
	}
	p, err := newFlannel(backend, cidrs)
	if err != nil {
		return nil, err
	}
	hasDirectRouting := backend == "vxlan" || backend == "ipip"
	for _, pool := range lists.Pointers(p.Pools) {
		pool.TunnelPort = cmp.Or(config.Backend.Port, pool.TunnelPort)
		if hasDirectRouting && config.Backend.DirectRouting {
			pool.Mode = CrossSubnet
		}
	}
	if hasDirectRouting || backend == "alloc" { // the annotations show the other changes
		p.NotApplied = r.notApplied(ctx, a, settings, flannelKey)
	}
	if hasDirectRouting {
		var commands []text.Command
		commands, err = setDirectRouting(a, settings)
		p.modeWithoutTunnel, p.turnOff = CrossSubnet, func(Mode, []netip.Prefix) []text.Command { return commands }
	}
	return p, err
}

// flannelConfigMap returns the ConfigMap among the agent's volumes that has net-conf.json.
func (r Reader) flannelConfigMap(ctx context.Context, a agent) (*v1.ConfigMap, error) {
	failure := fmt.Errorf("no ConfigMap of DaemonSet %s/%s has %s", a.Namespace, a.Name, flannelKey)
	for _, volume := range lists.Pointers(a.Spec.Template.Spec.Volumes) {
		if volume.ConfigMap == nil {
			continue
		}
		found, err := r.configMap(ctx, a.Namespace, volume.ConfigMap.Name)
		if err != nil {
			failure = err
		} else if found.Data[flannelKey] != "" {
			return found, nil
		}
	}
	return nil, failure
}

// setDirectRouting returns the commands that turn DirectRouting on. Unlike a change to host-gw, this works on several
// subnets, and the nodes keep accepting packets from the tunnel while the agents restart.
func setDirectRouting(a agent, settings *v1.ConfigMap) ([]text.Command, error) {
	var config unstructured.Unstructured // it keeps the keys that flannelConfig lacks
	if err := json.Unmarshal([]byte(settings.Data[flannelKey]), &config.Object); err != nil {
		return nil, fmt.Errorf("read %s: %w", flannelKey, err)
	}
	if err := unstructured.SetNestedField(config.Object, true, "Backend", "DirectRouting"); err != nil {
		return nil, fmt.Errorf("change %s: %w", flannelKey, err)
	}
	changed, errConfig := json.Marshal(config.Object)
	patch, errPatch := json.Marshal(map[string]map[string]string{"data": {flannelKey: string(changed)}})
	return []text.Command{
		text.Commandf("kubectl -n %s patch configmap %s --type merge -p %s", a.Namespace, settings.Name, string(patch)),
		text.Commandf("kubectl -n %s rollout restart %s", a.Namespace, "daemonset/"+a.Name),
		"# if Helm or an installer manages the ConfigMap, set DirectRouting there too",
	}, errors.Join(errConfig, errPatch)
}
