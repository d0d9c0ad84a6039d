package nodeconfig

import (
	"regexp"
	"strconv"
	"strings"
)

// The user of the static pod, and the folder that the pod mounts.
const (
	podUser       = 65532
	privateFolder = "/etc/kubernetes/openstack-cloud-controller-manager"
)

// The files that a node has only if Settings ask for them.
const (
	StaticPodPath = "/etc/kubernetes/manifests/openstack-cloud-controller-manager.yaml"
	CloudConfPath = privateFolder + "/cloud.conf"
)

// fragile matches what Jinja or Terraform's templatefile would interpret, and all but plain ASCII.
var fragile = regexp.MustCompile(`\{[{%#]|[$%]\{|[^\n -~]`)

// Build returns what a node needs, or all problems of the settings.
func Build(s Settings) (Node, error) {
	if err := s.check(); err != nil {
		return Node{}, err
	}
	v := s.values()
	texts, err := v.texts()
	if err != nil {
		return Node{}, err
	}
	node := Node{
		Files: []Entry{
			newFile("/etc/sysctl.d/90-pods.conf", texts["sysctl.conf"]),
			newFile("/etc/nftables.d/pods.nft", texts["masquerade.nft"]),
			newFile("/etc/kubernetes/cloud-provider.env", texts["kubelet.env"]),
			newFile("/etc/containerd/pods.conflist.template", texts["pods.conflist.template"]),
			newFile("/etc/tmpfiles.d/pods.conf", texts["tmpfiles.conf"]),
			newFile("/etc/underlay/containerd-pods.sh", texts["containerd-pods.sh"]),
			newFile("/etc/underlay/containerd-pods.awk", texts["containerd-pods.awk"]),
			newFile("/etc/underlay/pods-mtu.sh", texts["pods-mtu.sh"]),
			newFile("/etc/underlay/pods-mtu.env", texts["pods-mtu.env"]),
			newFile("/etc/underlay/pods-cidr.sh", texts["pods-cidr.sh"]),
			newFile("/etc/underlay/pods-iptables.sh", texts["pods-iptables.sh"]),
			newFile("/etc/underlay/pods-check.sh", texts["pods-check.sh"]),
		},
		Units: []Unit{
			{Name: "kubelet.service", DropIns: []DropIn{{Name: "20-cloud-provider.conf", Content: texts["kubelet.conf"]}}},
			{Name: "containerd.service", DropIns: []DropIn{{Name: "05-pods.conf", Content: texts["containerd-pods.conf"]}}},
			{Name: "pods-masquerade.service", Enabled: new(true), Content: texts["pods-masquerade.service"]},
			{Name: "pods-mtu.service", Enabled: new(true), Content: texts["pods-mtu.service"]},
			{Name: "pods-cidr.service", Content: texts["pods-cidr.service"]},
			{Name: "nftables.service", DropIns: []DropIn{{Name: "20-pods.conf", Content: texts["nftables.conf"]}}},
			{Name: checkUnit, Enabled: new(true), Content: texts[checkUnit]},
		},
	}
	if s.OnLink != nil {
		node.Files = append(node.Files, newFile(OnLinkPath, texts["pods-on-link.sh"]))
		for _, name := range []string{"pods-on-link.service", "pods-on-link.timer"} {
			node.Units = append(node.Units, Unit{Name: name, Enabled: new(true), Content: texts[name]})
		}
	}
	if v.Private != nil {
		node.Directories = []Entry{*v.Private}
	}
	if s.Image != "" {
		pod := newFile(StaticPodPath, s.staticPod(texts["static-pod.yaml"]))
		pod.Mode = 0o600
		node.Files = append(node.Files, pod)
	}
	if s.CloudConf != "" {
		credentials := newFile(CloudConfPath, s.CloudConf)
		credentials.Mode = 0o600
		credentials.User = podUser
		credentials.Group = podUser
		node.Files = append(node.Files, credentials)
	}
	return node, nil
}

func newFile(path, content string) Entry {
	return Entry{Path: path, Mode: 0o644, Content: content, Overwrite: true, Base64: fragile.MatchString(content)}
}

// staticPod returns the manifest with the image, the cluster's CIDRs and its name.
func (s Settings) staticPod(manifest string) string {
	replacements := map[string]string{
		"image: ":           "image: " + strconv.Quote(s.Image),
		"- --cluster-cidr=": "- " + strconv.Quote("--cluster-cidr="+strings.Join(cidrs(s.Pods), ",")),
		"- --cluster-name=": "- " + strconv.Quote("--cluster-name="+s.ClusterName),
	}
	lines := strings.Split(manifest, "\n")
	for i, line := range lines {
		for start, replacement := range replacements {
			indent, _, found := strings.Cut(line, start)
			if found {
				lines[i] = indent + replacement
			}
		}
	}
	return strings.Join(lines, "\n")
}
