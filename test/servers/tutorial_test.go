//go:build linux

package servers_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"underlay/internal/owner"
	"underlay/internal/testing/skip"
	"underlay/test/internal/api"
	"underlay/test/internal/guide"
	"underlay/test/internal/project"
	"underlay/test/internal/testbed"
)

var onLink = flag.Bool("on-link", false, "use on-link routes instead of routes on the router")

const tutorialPage = top + "/docs/how-to/use-a-cluster-installer.md"

// tutorial has the commands of the page.
type tutorial struct{ userData, init, apply, values, controller, driver, verify, destroy string }

func readTutorial(t *testing.T) tutorial {
	t.Helper()
	const install = "3. Install Underlay" // its first block writes the values files
	var commands []string
	for _, heading := range []string{"1. Generate the user data", "2. Create the cluster", install, "4. Verify the cluster", "Delete the Terraform cluster"} {
		blocks := guide.BlocksOf(t, tutorialPage, heading)
		commands = append(commands, blocks[len(blocks)-1]...)
	}
	if len(commands) != 7 {
		t.Fatalf("got %q, want six commands, and one that removes the cluster", commands)
	}
	values := strings.Join(guide.BlocksOf(t, tutorialPage, install)[0], "\n") + "\n"
	return tutorial{commands[0], commands[1], commands[2], values, commands[3], commands[4], commands[5], commands[6]}
}

func TestTutorial_SixCommands(t *testing.T) {
	page := readTutorial(t)
	if !strings.HasPrefix(page.verify, "underlay verify") || !strings.HasSuffix(page.destroy, "tofu destroy") {
		t.Errorf("got %q and %q, want the page to end with verify and destroy", page.verify, page.destroy)
	}
}

// lab is a project with the tutorial's cluster.
type lab struct {
	*operator
	page  tutorial
	cloud *api.Client
}

// newLab takes a project of a cloud that has the image and the flavor of offer.
func newLab(t *testing.T, offer func(*testing.T, programs)) *lab {
	t.Helper()
	skip.Large(t)
	if os.Getenv("UNDERLAY_OPENSTACK_LIBVIRT") == "" {
		skip.Missing(t, "servers", "needs an OpenStack with virtual machines; `make test-servers` starts one")
	}
	if runtime.GOARCH != "amd64" {
		skip.Lacking(t, "servers", "an amd64 processor")
	}
	skip.Program(t, "servers", "openssh-client", "ssh")
	skip.Program(t, "servers", "curl", "curl")
	built := buildPrograms(t)
	offer(t, built)
	name, release, err := project.Take(t.Context())
	must(t, err)
	t.Cleanup(release)
	l := &lab{operator: newOperator(t, built, name), page: readTutorial(t), cloud: login(t, testbed.User, name)}
	serveOutside(t, l.outside, l.cloud)
	l.restartCrashedServers()
	t.Cleanup(func() { l.afterFailure(l.page.destroy) })
	return l
}

// TestTutorial_OnServers goes from an empty project to a verified cluster, through a power cut, and back.
func TestTutorial_OnServers(t *testing.T) {
	l := newLab(t, offerNode)
	l.wantEmptyProject()

	l.createCluster()
	l.installCharts()
	l.verify()
	l.wantIPVS()

	l.sh("kubectl --kubeconfig kubeconfig create --validate=false -f ~/testdata/web.yaml")
	content := l.fetchPage()
	l.wantAdditions()
	if out := l.sh(l.page.apply); !strings.Contains(out, "No changes.") {
		t.Error("the second apply has changes")
	}

	l.rebootHard()
	if got := l.fetchPage(); got != content {
		t.Errorf("the volume has %q after the reboot, want %q", got, content)
	}
	l.verify()
	l.wantIPVS()

	l.sh(l.page.destroy)
	l.wantEmptyProject()
}

func (l *lab) wantEmptyProject() {
	l.t.Helper()
	if found := contents(l.t, l.cloud); len(found) > 0 {
		l.t.Fatalf("the project is not empty:\n%s", strings.Join(found, "\n"))
	}
	l.log("the project is empty")
}

// untilProjectHas waits for Nova, which deletes a boot volume after its server.
func (l *lab) untilProjectHas(want []string) {
	l.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; time.Sleep(2 * time.Second) {
		diff := cmp.Diff(want, contents(l.t, l.cloud))
		if diff == "" {
			return
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("the project (-want +got):\n%s", diff)
		}
	}
}

// setVariables writes the names of the lab's cloud, and more lines, into terraform.tfvars.
func (l *lab) setVariables(more string) {
	l.t.Helper()
	names := fmt.Sprintf(`image = %[1]q
flavor = %[1]q
external_network = "public"
ssh_user = "debian"
lb_provider = "ovn"
`, nodeName)
	must(l.t, os.WriteFile(filepath.Join(l.dir, "terraform.tfvars"), []byte(names+more), 0o644))
}

func (l *lab) createCluster() {
	l.setVariables(fmt.Sprintf("proxy_mode = \"ipvs\"\non_link = %t\n", *onLink))
	if *onLink {
		l.page.userData = strings.Replace(l.page.userData, "node-config", "node-config --on-link", 1)
	}
	l.sh(l.page.userData)
	l.sh(l.page.init)
	l.sh("tofu fmt -check -diff *.tf")
	l.sh("cat ~/testdata/kubeadm.yaml >>kubeadm.yaml")
	l.sh(l.page.apply)
	l.sh("kubectl --kubeconfig kubeconfig -n kube-system scale deployment coredns --replicas=0") // its image is a stand-in
}

// installCharts and verify give emulated machines more time than the page does.
func (l *lab) installCharts() {
	const slow = " --timeout 20m --disable-openapi-validation --values ~/testdata/"
	l.sh(l.page.values)
	l.sh(l.page.controller + slow + "controller-manager.yaml")
	l.sh(l.page.driver + slow + "driver.yaml")
}

func (l *lab) verify() {
	l.t.Helper()
	out := l.sh(l.page.verify + " --pod-timeout 8m --timeout 10m")
	for _, want := range []string{"on 2 nodes", "load balancer", "written on", "All checks passed"} {
		if !strings.Contains(out, want) {
			l.t.Fatalf("the report lacks %q", want)
		}
	}
}

func (l *lab) wantIPVS() {
	l.t.Helper()
	if out := l.sh(onControlPlane("ipvsadm --list --numeric")); !strings.Contains(out, "10.96.0.1:443") {
		l.t.Error("IPVS does not have the Service of the API server")
	}
}

// fetchPage returns what the load balancer of testdata/web.yaml serves.
func (l *lab) fetchPage() string {
	l.t.Helper()
	return l.until("the Service answers", `address=$(kubectl --kubeconfig kubeconfig get service web -o 'jsonpath={..ingress[0].ip}')
		curl --fail --silent --show-error --max-time 20 "http://${address:?}/" | grep .`)
}

// wantAdditions checks that the objects of the example have all that a second apply could remove.
func (l *lab) wantAdditions() {
	l.t.Helper()
	routes := 2
	if *onLink {
		routes = 0
	}
	router := list(l.t, l.cloud, "network", "/v2.0/routers", "routers")[0]
	if len(router.Routes) != routes {
		l.t.Fatalf("got the routes %v, want %d", router.Routes, routes)
	}
	if !*onLink && len(owner.RouterTags(router.Tags)) != 1 {
		l.t.Fatalf("the router has the tags %q, want the cluster's", router.Tags)
	}
	worker := list(l.t, l.cloud, "network", "/v2.0/ports?name=underlay-1", "ports")[0]
	if len(worker.Pairs) != 1 || len(worker.Groups) != 2 {
		l.t.Fatalf("the worker's port has %d address pairs and the groups %s, want one pair and a managed group", len(worker.Pairs), worker.Groups)
	}
}

// rebootHard cuts the power of both servers, and waits until the pods of kube-system run again. It also waits for the
// old Lease to expire, which takes minutes with the settings and the slow clocks of emulated machines.
func (l *lab) rebootHard() {
	const bootIDs = `kubectl --kubeconfig kubeconfig --request-timeout 20s get nodes -o 'jsonpath={..bootID}'`
	const leader = `kubectl --kubeconfig kubeconfig --request-timeout 20s -n kube-system get lease cloud-controller-manager -o 'jsonpath={..holderIdentity}'`
	before := strings.Fields(l.until("the nodes name their boots", bootIDs))
	oldLeader := l.until("the Lease names its holder", leader+" | grep .")
	for _, server := range list(l.t, l.cloud, "compute", "/servers", "servers") {
		must(l.t, l.rebootServer(l.t.Context(), server.ID))
	}
	l.until("both nodes have booted again", "ids=$("+bootIDs+`); grep -vE '`+strings.Join(before, "|")+`' <<<"$ids"`)
	l.until("all pods are ready", "kubectl --kubeconfig kubeconfig wait --for=condition=Ready --timeout=1m pods --all --all-namespaces")
	l.until("the controller manager has the Lease again", leader+" | grep -vF "+oldLeader)
}
