package nodeconfig

import (
	"embed"
	"fmt"
	"net/netip"
	"strings"
	"text/template"
)

// files are templates with the delimiters <% and %>, since one of them is itself a template for containerd.
// `make generate` copies static-pod.yaml from manifests/static-pod.
//
//go:embed files
var files embed.FS

// values are what the templates refer to.
type values struct {
	Families []family
	Subnets  []string
	NodeIP   netip.Addr
	// MTU is 0 for the default of ptp.
	MTU      int
	LimitMTU bool

	ForwardIPv6, AcceptAdvertisements bool
	// Iptables: the node has the script that masquerades without nft.
	Iptables bool
	// Private is the static pod's folder, or nil.
	Private *Entry
	OnLink  []linkRoutes
}

// family is an address family of the pods, by its name in nftables.
type family struct {
	Name, Pods string
	// Nodes are the subnets that see the addresses of pods.
	Nodes []string
}

// values needs settings that pass check.
func (s Settings) values() values {
	v := values{
		Subnets:              cidrs(s.Network.Subnets),
		NodeIP:               netip.IPv4Unspecified(),
		OnLink:               s.linkRoutes(),
		MTU:                  s.podMTU(),
		LimitMTU:             s.limitsMTU(),
		ForwardIPv6:          s.hasIPv6Pods(),
		AcceptAdvertisements: s.hasIPv6Pods(),
		Iptables:             true,
	}
	if s.Pods[0].isIPv6() {
		v.NodeIP = netip.IPv6Unspecified()
	}
	for _, pods := range s.Pods {
		one := family{Name: "ip", Pods: pods.CIDR.String()}
		if s.OnLink == nil {
			one.Nodes = cidrs(filter(s.Network.Subnets, pods.sameFamily))
		}
		if pods.isIPv6() {
			one.Name = "ip6"
		}
		v.Families = append(v.Families, one)
	}
	if s.Image != "" || s.CloudConf != "" {
		v.Private = &Entry{Path: privateFolder, Mode: 0o700, User: podUser, Group: podUser}
	}
	return v
}

func cidrs(ranges []Range) []string {
	var all []string
	for _, one := range ranges {
		all = append(all, one.CIDR.String())
	}
	return all
}

// texts returns the content of each file by the name of its template.
func (v values) texts() (map[string]string, error) {
	parsed, err := template.New("").Delims("<%", "%>").Funcs(template.FuncMap{"join": strings.Join}).ParseFS(files, "files/*")
	if err != nil {
		return nil, fmt.Errorf("parse the node's files: %w", err)
	}
	texts := map[string]string{}
	for _, one := range parsed.Templates() {
		var text strings.Builder
		if err := one.Execute(&text, v); err != nil {
			return nil, fmt.Errorf("fill in the node's files: %w", err)
		}
		texts[one.Name()] = text.String()
	}
	return texts, nil
}

// Manifests returns the files of manifests/node that its Butane files include, by name. Others build on them, so they
// keep their ranges, set no MTU, and have a whole configuration for containerd.
func Manifests() (map[string]string, error) {
	texts, err := values{
		Families:    []family{{Name: "ip", Pods: "10.244.0.0/16", Nodes: []string{"192.168.11.0/24"}}},
		NodeIP:      netip.IPv4Unspecified(),
		ForwardIPv6: true,
	}.texts()
	if err != nil {
		return nil, err
	}
	manifests := map[string]string{}
	for _, name := range []string{
		"containerd.conf", "containerd.toml", "kubelet.conf", "kubelet.env", "pods-cidr.service", "pods-cidr.sh",
		"masquerade.nft", "nftables.conf", "pods-masquerade.service", "pods.conflist.template", "sysctl.conf",
	} {
		manifests[name] = texts[name]
	}
	return manifests, nil
}
