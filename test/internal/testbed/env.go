//go:build linux

package testbed

import (
	"context"
	"fmt"
	"os"
	"strings"
)

// writeEnv writes what names this cloud, for a shell to read. Tests take
// UNDERLAY_OPENSTACK, and UNDERLAY_OPENSTACK_PROJECTS, which they have beside
// OS_PROJECT_NAME, and UNDERLAY_OPENSTACK_ROOT to write into a database what
// no request can, and UNDERLAY_OPENSTACK_DEVICES to find the devices of each
// server's volumes ("" without LoopDevices), and UNDERLAY_OPENSTACK_NAMESPACES to send
// packets from servers and from outside ("" without a data plane), and UNDERLAY_OPENSTACK_AMPHORAE to
// kill an amphora ("" without real ones), and UNDERLAY_OPENSTACK_HOSTS to look into routers and
// stop agents ("" without them), and UNDERLAY_OPENSTACK_LIBVIRT, the socket of libvirtd ("" without
// virtual machines), and UNDERLAY_OPENSTACK_STORAGE, Cinder's default backend (ceph or files);
// every OpenStack client takes the rest.
func (te *Testbed) writeEnv(context.Context) error {
	authURL := te.url("keystone") + "/v3"
	var text strings.Builder
	for _, variable := range [][2]string{
		{"UNDERLAY_OPENSTACK", authURL},
		{"UNDERLAY_OPENSTACK_PROJECTS", strings.Join(MoreProjects, " ")},
		{"UNDERLAY_OPENSTACK_ROOT", te.root},
		{"UNDERLAY_OPENSTACK_DEVICES", te.devices()},
		{"UNDERLAY_OPENSTACK_NAMESPACES", te.namespaces()},
		{"UNDERLAY_OPENSTACK_AMPHORAE", te.amphorae()},
		{"UNDERLAY_OPENSTACK_HOSTS", te.hosts()},
		{"UNDERLAY_OPENSTACK_LIBVIRT", te.hypervisor()},
		{"UNDERLAY_OPENSTACK_STORAGE", te.storage()},
		{"OS_AUTH_URL", authURL},
		{"OS_IDENTITY_API_VERSION", "3"},
		{"OS_USERNAME", User},
		{"OS_PASSWORD", te.secret},
		{"OS_PROJECT_NAME", Project},
		{"OS_USER_DOMAIN_NAME", "Default"},
		{"OS_PROJECT_DOMAIN_NAME", "Default"},
		{"OS_REGION_NAME", Region},
	} {
		fmt.Fprintf(&text, "export %s='%s'\n", variable[0], variable[1])
	}
	if err := os.WriteFile(te.EnvFile(), []byte(text.String()), 0o600); err != nil {
		return fmt.Errorf("write %s: %w", te.EnvFile(), err)
	}
	return nil
}
