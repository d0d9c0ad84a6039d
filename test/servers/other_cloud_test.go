//go:build linux

package servers_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// TestExample_OtherCloud applies the example up to its servers, on a cloud that needs each of the tutorial's additions:
// flavors have no disk, subnets get no name servers, and the operator logs in with an application credential.
// The image is blank, so kubeadm does not run.
func TestExample_OtherCloud(t *testing.T) {
	const nameServer = "192.0.2.53"
	l := newLab(t, offerBlank)
	operators, clusters := l.newCredential("operator"), l.newCredential("cluster")
	before := contents(t, l.cloud)
	l.logInWith(operators)
	l.setVariables(fmt.Sprintf(`boot_volume_gb = 1
name_servers = [%q]
credential_id = %q
credential_secret = %q
`, nameServer, clusters.ID, clusters.Secret))
	l.sh(l.page.userData)
	l.sh(l.page.init)
	apply := l.page.apply + " -target=openstack_compute_instance_v2.worker"

	if out := l.sh(apply); strings.Contains(out, clusters.Secret) {
		t.Error("the output has the credential's secret")
	}

	subnet := list(t, l.cloud, "network", "/v2.0/subnets?name=underlay", "subnets")[0]
	if !slices.Equal(subnet.NameServers, []string{nameServer}) {
		t.Errorf("got the name servers %v, want %s", subnet.NameServers, nameServer)
	}
	volumes := list(t, l.cloud, "block-storage", "/volumes/detail", "volumes")
	isUnused := func(volume object) bool { return volume.Status != "in-use" }
	if len(volumes) != 2 || slices.ContainsFunc(volumes, isUnused) {
		t.Errorf("got the volumes %+v, want one in use by each server", volumes)
	}
	l.sh("grep -x application-credential-id=" + clusters.ID + " cloud.conf")
	l.sh("underlay config check --cloud cloud.conf")
	if out := l.sh(apply); !strings.Contains(out, "No changes.") {
		t.Error("the second apply has changes")
	}

	l.sh(l.page.destroy)
	l.untilProjectHas(before)
}

// offerBlank offers an image without a system, and a flavor without a disk.
func offerBlank(t *testing.T, _ programs) {
	t.Helper()
	admin := login(t, "admin", "admin")
	disk := filepath.Join(t.TempDir(), "disk")
	must(t, os.WriteFile(disk, make([]byte, 1<<20), 0o644))
	upload(t, admin, disk, map[string]string{"name": nodeName})
	addFlavor(t, admin, flavor{ID: nodeName, Name: nodeName, RAM: 128, VCPUs: 1})
}

type credential struct{ ID, Secret string }

// newCredential returns an application credential that may not create others, until the test ends.
func (l *lab) newCredential(name string) credential {
	l.t.Helper()
	path := "/users/" + l.cloud.UserID + "/application_credentials"
	request := map[string]map[string]string{"application_credential": {"name": name}}
	var answer map[string]credential
	must(l.t, l.cloud.Do(l.t.Context(), http.MethodPost, "identity", path, request, &answer))
	created := answer["application_credential"]
	deleteLater(l.t, l.cloud, "identity", path+"/"+created.ID)
	return created
}

// logInWith replaces the operator's openrc by that of an application credential.
func (o *operator) logInWith(c credential) {
	isOfPassword := func(variable string) bool {
		return strings.HasPrefix(variable, "OS_USER") || strings.HasPrefix(variable, "OS_PROJECT") || strings.HasPrefix(variable, "OS_PASSWORD")
	}
	o.env = append(slices.DeleteFunc(o.env, isOfPassword),
		"OS_AUTH_TYPE=v3applicationcredential", "OS_APPLICATION_CREDENTIAL_ID="+c.ID, "OS_APPLICATION_CREDENTIAL_SECRET="+c.Secret)
}
