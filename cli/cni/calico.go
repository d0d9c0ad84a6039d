package cni

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// calicoVersions are the APIs in which Calico stores its resources. Newer installations may have only the second.
var calicoVersions = []schema.GroupVersion{{Group: "crd.projectcalico.org", Version: "v1"}, {Group: "projectcalico.org", Version: "v3"}}

// backendVariable selects how Calico connects the nodes: bird, vxlan or none.
const backendVariable = "CALICO_NETWORKING_BACKEND"

// ipPool has the fields of an IPPool (api/pkg/apis/projectcalico/v3/ippool.go). An empty mode means Never.
type ipPool struct {
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		CIDR              string   `json:"cidr"`
		VXLANMode         string   `json:"vxlanMode"`
		IPIPMode          string   `json:"ipipMode"`
		Disabled          bool     `json:"disabled"`
		AllowedUses       []string `json:"allowedUses"`
		NodeSelector      string   `json:"nodeSelector"`
		NamespaceSelector string   `json:"namespaceSelector"`
		AssignmentMode    string   `json:"assignmentMode"`
	} `json:"spec"`
}

// isSelective reports whether only some nodes, namespaces or pods get addresses from the pool.
func (p *ipPool) isSelective() bool {
	selectsNodes := p.Spec.NodeSelector != "" && p.Spec.NodeSelector != "all()"
	return selectsNodes || p.Spec.NamespaceSelector != "" || p.Spec.AssignmentMode == "Manual"
}

// felixConfiguration has the fields of a FelixConfiguration that change how packets travel between nodes.
type felixConfiguration struct {
	Spec struct {
		WireGuard            bool   `json:"wireguardEnabled"`
		WireGuardV6          bool   `json:"wireguardEnabledV6"`
		VXLANPort            int    `json:"vxlanPort"`
		ProgramClusterRoutes string `json:"programClusterRoutes"`
	} `json:"spec"`
}

// ipamBlock has the fields of an IPAMBlock. An allocation is nil for a free address.
type ipamBlock struct {
	Spec struct {
		CIDR        string `json:"cidr"`
		Allocations []*int `json:"allocations"`
	} `json:"spec"`
}

// installation has the pools of the Installation of Calico's operator.
type installation struct {
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		CalicoNetwork struct {
			IPPools []struct {
				CIDR string `json:"cidr"`
			} `json:"ipPools"`
		} `json:"calicoNetwork"`
	} `json:"spec"`
}

func (r Reader) readCalico(ctx context.Context, a agent) (*Plugin, error) {
	all, version, err := listCustom[ipPool](ctx, r.Dynamic, "ippools", calicoVersions...)
	if err != nil {
		return nil, err
	}
	felix, _, err := listCustom[felixConfiguration](ctx, r.Dynamic, "felixconfigurations", calicoVersions...)
	if err != nil {
		return nil, err
	}
	all = slices.DeleteFunc(all, func(p ipPool) bool { return slices.Equal(p.Spec.AllowedUses, []string{"LoadBalancer"}) })
	unused, known := r.unusedPools(ctx, all)
	all = slices.DeleteFunc(all, func(p ipPool) bool { return p.Spec.Disabled && unused[p.Name] })
	if len(all) == 0 {
		return nil, errors.New("there is no IPPool for the pods of Calico")
	}
	usesPodCIDRs, err := r.variable(ctx, a, "USE_POD_CIDR")
	if err != nil {
		return nil, err
	}
	p := &Plugin{
		Name: Calico, OwnIPAM: !strings.EqualFold(usesPodCIDRs, "true") && !r.hasHostLocalIPAM(ctx, a), modeWithoutTunnel: CrossSubnet,
		addressAnnotations: []string{"projectcalico.org/IPv4Address", "projectcalico.org/IPv6Address"},
	}
	var commands []text.Command
	for _, one := range lists.Pointers(all) {
		pool, err := r.calicoPool(ctx, a, one, felix)
		if err != nil {
			return nil, err
		}
		othersMaySuffice := !known && len(all) > 1
		pool.Unused, pool.MayBeUnused = unused[one.Name], one.Spec.Disabled || one.isSelective() || othersMaySuffice
		if p.Pools = append(p.Pools, pool); pool.Mode == Tunnel && !pool.Encapsulation.Encrypts() {
			commands = append(commands, r.setCrossSubnet(ctx, a, one, version, pool)...)
		}
	}
	p.turnOff = func(Mode, []netip.Prefix) []text.Command { return commands }
	return p, nil
}

// hasHostLocalIPAM reports whether the CNI configuration of Calico's manifests takes the addresses from the pod CIDRs.
func (r Reader) hasHostLocalIPAM(ctx context.Context, a agent) bool {
	settings, err := r.configMap(ctx, a.Namespace, "calico-config")
	return err == nil && strings.Contains(settings.Data["cni_network_config"], `"host-local"`)
}

// unusedPools returns the names of the pools in which no address is in use. known is false if that cannot be read. A single
// enabled pool counts as used.
func (r Reader) unusedPools(ctx context.Context, all []ipPool) (unused map[string]bool, known bool) {
	if len(all) == 0 || len(all) == 1 && !all[0].Spec.Disabled {
		return nil, true
	}
	blocks, _, err := listCustom[ipamBlock](ctx, r.Dynamic, "ipamblocks", calicoVersions...)
	if err != nil || len(blocks) == 0 {
		return nil, err == nil
	}
	unused = map[string]bool{}
	for _, p := range lists.Pointers(all) {
		cidr, _ := netip.ParsePrefix(p.Spec.CIDR)
		unused[p.Name] = !slices.ContainsFunc(blocks, func(b ipamBlock) bool {
			inUse := slices.ContainsFunc(b.Spec.Allocations, func(a *int) bool { return a != nil })
			return inUse && slices.ContainsFunc(parsePrefixes(b.Spec.CIDR), cidr.Overlaps)
		})
	}
	return unused, true
}

func (r Reader) calicoPool(ctx context.Context, a agent, from *ipPool, felix []felixConfiguration) (Pool, error) {
	cidr, err := netip.ParsePrefix(from.Spec.CIDR)
	if err != nil {
		return Pool{}, fmt.Errorf("read IPPool %s: %w", from.Name, err)
	}
	encrypted := slices.ContainsFunc(felix, func(f felixConfiguration) bool {
		return cidr.Addr().Is4() && f.Spec.WireGuard || cidr.Addr().Is6() && f.Spec.WireGuardV6
	})
	modes := map[string]Mode{"Always": Tunnel, "CrossSubnet": CrossSubnet}
	if encrypted {
		return Pool{CIDR: cidr.Masked(), Mode: Tunnel, Encapsulation: WireGuard}, nil
	}
	if mode, on := modes[from.Spec.VXLANMode]; on {
		ports := lists.Map(felix, func(f felixConfiguration) int { return f.Spec.VXLANPort })
		return Pool{CIDR: cidr.Masked(), Mode: mode, Encapsulation: VXLAN, TunnelPort: cmp.Or(append(ports, 4789)...)}, nil
	}
	if mode, on := modes[from.Spec.IPIPMode]; on {
		return Pool{CIDR: cidr.Masked(), Mode: mode, Encapsulation: IPIP}, nil
	}
	// Without a tunnel, the routes to other nodes come from BGP or, if it is told to, from Felix.
	backend, err := r.variable(ctx, a, backendVariable)
	felixRoutes := slices.ContainsFunc(felix, func(f felixConfiguration) bool {
		return f.Spec.ProgramClusterRoutes == "Enabled" || f.Spec.ProgramClusterRoutes == "EnabledNoEncapOnly"
	})
	if backend == "" || backend == "bird" || felixRoutes {
		return Pool{CIDR: cidr.Masked(), Mode: Direct}, err
	}
	return Pool{CIDR: cidr.Masked(), Mode: ViaRouter}, err
}

// variable returns an environment variable of the agent, or "" if it is not set.
func (r Reader) variable(ctx context.Context, a agent, name string) (string, error) {
	found := lists.First(a.container.Env, func(e v1.EnvVar) bool { return e.Name == name })
	if found == nil {
		return "", nil
	}
	if found.ValueFrom == nil || found.ValueFrom.ConfigMapKeyRef == nil {
		return found.Value, nil
	}
	settings, err := r.configMap(ctx, a.Namespace, found.ValueFrom.ConfigMapKeyRef.Name)
	if err != nil {
		return "", err
	}
	return settings.Data[found.ValueFrom.ConfigMapKeyRef.Key], nil
}

// setCrossSubnet returns the commands that change a pool to CrossSubnet. A pool of Calico's operator is changed in its
// Installation too. With Calico's API server, the operator reverts a change of the pool alone. Without that server, it
// does not apply a change of the Installation alone (ippool/pool_controller.go in the operator).
func (r Reader) setCrossSubnet(ctx context.Context, a agent, from *ipPool, version schema.GroupVersion, pool Pool) []text.Command {
	protocol := strings.ToLower(string(pool.Encapsulation))
	patch := text.Commandf("kubectl patch %s %s --type merge -p %s", "ippools."+version.Group, from.Name, `{"spec":{"`+protocol+`Mode":"CrossSubnet"}}`)
	if ofOperator := r.changeInstallation(ctx, a, from, pool); len(ofOperator) > 0 {
		return append(ofOperator, patch)
	}
	if a.Namespace != metav1.NamespaceSystem {
		return []text.Command{patch}
	}
	variable := "calico_" + protocol + "_mode"
	if pool.CIDR.Addr().Is6() {
		variable += "_ipv6"
	}
	return []text.Command{patch, text.Commandf("# with Kubespray, also set %s: CrossSubnet in the inventory", variable)}
}

// changeInstallation returns the commands that change a pool to CrossSubnet in the Installation of Calico's operator, or
// nothing if the operator does not manage the pool.
func (r Reader) changeInstallation(ctx context.Context, a agent, from *ipPool, pool Pool) []text.Command {
	encapsulation := string(pool.Encapsulation) + "CrossSubnet"
	all, _, err := listCustom[installation](ctx, r.Dynamic, "installations", schema.GroupVersion{Group: "operator.tigera.io", Version: "v1"})
	for _, one := range lists.Pointers(all) {
		for i, listed := range one.Spec.CalicoNetwork.IPPools {
			if slices.Contains(parsePrefixes(listed.CIDR), pool.CIDR) {
				patch := fmt.Sprintf(`[{"op":"add","path":"/spec/calicoNetwork/ipPools/%d/encapsulation","value":%q}]`, i, encapsulation)
				return []text.Command{
					"# if Helm or another tool manages the Installation, make the same change there",
					text.Commandf("kubectl patch installations.operator.tigera.io %s --type json -p %s", one.Name, patch),
				}
			}
		}
	}
	if from.Labels["app.kubernetes.io/managed-by"] == "tigera-operator" || err != nil && a.Namespace == operatorNamespace {
		return []text.Command{text.Commandf("# first, in the Installation of the Calico operator, set encapsulation: %s for the pool %s", encapsulation, pool.CIDR)}
	}
	return nil
}

// operatorNamespace is where Calico's operator runs the agents.
const operatorNamespace = "calico-system"
