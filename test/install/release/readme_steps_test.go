//go:build linux

package release_test

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/internal/testing/kubetest"
	sandbox "underlay/sandbox/cluster"
	simulator "underlay/sandbox/openstack"
	"underlay/test/internal/barepod"
	"underlay/test/internal/guide"
	"underlay/test/internal/testcluster"
)

const (
	// setFile is how the README of 0.6.0 passes cloud.conf.
	setFile = " --set-file cloudConfigContents=cloud.conf"

	changeGuide = "change-cloud-conf.md"

	firstSetting  = "max-shared-lb=3\n"
	secondSetting = "create-monitor=true\n"
	raiseLogLevel = "echo 'logVerbosityLevel: 4' >> values.yaml"
)

// operator maintains an installation with the commands of the guides.
type operator struct {
	workstation
	world *testcluster.World
	// upgrade is the README's Helm command.
	upgrade string
	// credential and setting are those of the local cloud.conf.
	credential simulator.ApplicationCredential
	setting    string
}

// scenario runs a subtest. Scenarios share the cluster, so none runs after a failure.
func (o *operator) scenario(name string, steps func(*operator)) {
	if !o.t.Run(name, func(t *testing.T) {
		own := *o
		own.t, own.world = t, o.world.In(t)
		steps(&own)
	}) {
		o.t.FailNow()
	}
}

// install runs the commands, and then installs the CSI driver with the same Secret.
func (o *operator) install(commands ...string) {
	o.setting = firstSetting
	o.newCredential()
	o.run(commands...)
	o.write("csi-values.yaml", guide.Code(o.t, filepath.Join(guide.Root, "docs/how-to/deploy.md"), "Install the CSI driver", "yaml")[0])
	o.run(o.command("deploy.md", "Install the CSI driver", "helm "))
	o.checkSecret("the installation")
}

// rotateWhileServing checks that the installed program works, and changes its credential without a restart.
func (o *operator) rotateWhileServing() {
	w, spec := o.world, installedPod(o.t, o.world)
	host := barepod.Host{Plane: w.ControlPlane(), Client: w.Client, Programs: map[string]string{sandbox.ControllerName: pullProgram(o.t, spec.Containers[0])}}
	pod := host.Start(o.t, metav1.NamespaceSystem, spec)
	_, err := w.Join(o.t.Context(), "node-1")
	must(o.t, err)
	w.Untainted("node-1")

	old := o.credential
	o.newCredential()
	o.applyWithKubectl()
	pod.Refresh()
	w.Until(time.Minute, "the new credential is used", func(context.Context) bool {
		return strings.Contains(pod.Log(), "Using the changed credentials")
	})
	w.Cloud.DeleteApplicationCredential(old.ID)
	w.Serve("web", nil, testcluster.TCP(80))
	w.Address("web")
}

// initializeExistingNode follows the guide for a node that joined without a cloud provider, and so without the taint.
func (o *operator) initializeExistingNode() {
	w := o.world
	server := w.Cloud.AddServer(simulator.ServerSpec{Name: "existing", Networks: []simulator.NIC{{NetworkID: w.NetworkID}}})
	kubetest.Create(o.t, w.Client.CoreV1().Nodes(), &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: server.Name}})
	taint := o.command("deploy.md", "Add Underlay to a running cluster without a cloud provider", "taint")
	o.run(strings.Replace(taint, "NODE", server.Name, 1))
	w.Until(time.Minute, "the existing node is initialized", func(context.Context) bool {
		spec := kubetest.Get[*v1.Node](o.t, w.Client.CoreV1().Nodes(), server.Name).Spec
		tainted := slices.ContainsFunc(spec.Taints, func(has v1.Taint) bool { return strings.Contains(taint, has.Key) })
		return spec.ProviderID == "openstack:///"+server.ID && !tainted
	})
}

// useExistingLoadBalancer checks that a Service on a user-created load balancer gets no floating IP, as the guide says.
func (o *operator) useExistingLoadBalancer() {
	w := o.world
	balancer := w.Cloud.AddLoadBalancer(simulator.Attributes{"name": "terraform", "vip_subnet_id": w.SubnetIDs[0]})
	w.Serve("guest", map[string]string{"loadbalancer.openstack.org/load-balancer-id": balancer.ID}, testcluster.TCP(80))
	if got := w.Address("guest"); got != balancer.VIPAddress {
		o.t.Errorf("got the address %s, want the VIP %s", got, balancer.VIPAddress)
	}
}

// maintainWithKubectl upgrades, rotates the credential, replaces a setting and rolls the upgrade back.
func (o *operator) maintainWithKubectl() {
	o.checkHelmManaged(false)
	o.run(raiseLogLevel, o.command("upgrade-and-uninstall.md", "Upgrade", "openstack-ccm"))
	o.checkLogLevel(true)

	o.newCredential()
	o.applyWithKubectl()
	o.set(secondSetting)
	o.applyWithKubectl()
	o.run(o.command(changeGuide, "Update cloud.conf", "rollout restart"), o.command("upgrade-and-uninstall.md", "Upgrade", "cinder-csi"))

	o.run(guide.Block(o.t, "upgrade-and-uninstall.md", "Roll back", "helm "))
	o.checkLogLevel(false)
	o.checkSecret("the rollback")
}

// maintainWithHelm takes the same steps with a Helm-managed Secret.
func (o *operator) maintainWithHelm() {
	o.checkHelmManaged(true)
	apply := o.command(changeGuide, "Helm-managed Secret", "--set-file")
	if notes := o.run(raiseLogLevel, apply); !strings.Contains(notes, "Helm manages the Secret") {
		o.t.Errorf("the notes do not say who manages the Secret:\n%s", notes)
	}
	o.checkLogLevel(true)

	o.newCredential()
	o.run(apply)
	o.checkSecret("the rotation")
	const podTemplate = "kubectl -n kube-system get daemonset/" + sandbox.ControllerName + " -o jsonpath='{.spec.template}'"
	before := o.run(podTemplate)
	o.set(secondSetting)
	o.run(apply)
	o.checkSecret("the new setting")
	if o.run(podTemplate) == before {
		o.t.Error("the new setting does not restart the pods")
	}

	current := o.secret()
	o.run("helm -n kube-system rollback openstack-ccm 2")
	if o.secret() == current {
		o.t.Error("helm rollback kept the credential, although the guide warns that it does not")
	}
	o.run("sed -i /logVerbosityLevel/d values.yaml", apply)
	o.checkLogLevel(false)
	o.checkSecret("the guide's rollback")
	o.run(o.upgrade)
	o.checkSecret("an upgrade without --set-file")
	o.run(apply)
}

// mixHelmAndKubectl rotates the credential of a Helm-managed Secret with kubectl, and then continues with Helm.
func (o *operator) mixHelmAndKubectl() {
	o.newCredential()
	o.applyWithKubectl()
	const warning = "They stay in effect"
	if notes := o.run(o.upgrade + setFile); strings.Contains(notes, warning) {
		o.t.Errorf("got a warning although the settings are equal:\n%s", notes)
	}
	o.set("")
	if notes := o.run(o.upgrade + setFile); !strings.Contains(notes, warning) {
		o.t.Errorf("got no warning that the removed setting stays:\n%s", notes)
	}
	o.set(secondSetting)
	if out, err := o.try(o.upgrade + setFile); err == nil || !strings.Contains(out, "was not written by Helm") {
		o.t.Errorf("a new setting: got %v and %s", err, out)
	}
	o.set(firstSetting)
	// Helm 3 restores the first credential, and Helm 4 leaves a failed release.
	if out, err := o.try("helm -n kube-system rollback openstack-ccm 1"); err != nil && !strings.Contains(out, "conflict") {
		o.t.Fatalf("the rollback: %v\n%s", err, out)
	}
}

func (o *operator) switchToKubectl() {
	before := o.secret()
	o.run(guide.Block(o.t, changeGuide, "Switch from Helm to kubectl", "helm "))
	o.checkHelmManaged(false)
	if got := o.secret(); got != before {
		o.t.Errorf("the switch changed the Secret to\n%s", got)
	}
}

func (o *operator) usePullSecret() {
	blocks := guide.Blocks(o.t, "publish.md", "Private registries")
	o.run(blocks[0][0], "echo '"+blocks[1][0]+"' >> values.yaml", o.upgrade)
	names := installedPod(o.t, o.world).ImagePullSecrets
	if len(names) != 1 {
		o.t.Fatalf("got the pull Secrets %v, want one", names)
	}
	o.run("kubectl -n kube-system get secret " + names[0].Name)
}

// uninstall checks that the CSI driver keeps its credential, and then removes the driver and the Secret too.
func (o *operator) uninstall() {
	o.run(o.command("upgrade-and-uninstall.md", "Uninstall", "delete services"), "helm -n kube-system uninstall openstack-ccm")
	o.checkSecret("the uninstallation")
	mounted := o.run("kubectl -n kube-system get deployment/openstack-cinder-csi-controllerplugin -o jsonpath='{..secretName}'")
	if mounted != "cloud-config" {
		o.t.Errorf("the CSI driver mounts %q, want the shared Secret", mounted)
	}
	o.run("helm -n kube-system uninstall cinder-csi", "kubectl -n kube-system delete secret cloud-config")
}

// command returns the first command under a guide's heading that contains a text.
func (o *operator) command(page, heading, containing string) string {
	o.t.Helper()
	lines := strings.Split(guide.Block(o.t, page, heading, containing), "\n")
	return lines[slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, containing) })]
}

func (o *operator) newCredential() {
	o.credential = o.world.Cloud.AddApplicationCredential(simulator.ApplicationCredentialSpec{})
	o.set(o.setting)
}

// set writes the local cloud.conf with a setting in place of the previous one.
func (o *operator) set(setting string) {
	o.setting = setting
	o.write("cloud.conf", cloudConf(o.t, o.world, o.credential)+setting)
}

func (o *operator) applyWithKubectl() {
	o.t.Helper()
	o.run(o.command(changeGuide, "Update cloud.conf", "patch secret"))
	o.checkSecret("kubectl patch")
}

func (o *operator) secret() string {
	o.t.Helper()
	return string(kubetest.Get[*v1.Secret](o.t, o.world.Client.CoreV1().Secrets(metav1.NamespaceSystem), "cloud-config").Data["cloud.conf"])
}

// checkSecret compares the Secret with the local cloud.conf.
func (o *operator) checkSecret(after string) {
	o.t.Helper()
	if got, want := o.secret(), read(o.t, filepath.Join(o.dir, "cloud.conf")); got != want {
		o.t.Fatalf("after %s, the Secret has\n%s\nwant\n%s", after, got, want)
	}
}

func (o *operator) checkHelmManaged(want bool) {
	o.t.Helper()
	out, err := o.try(o.command(changeGuide, "Helm-managed Secret", "get manifest"))
	if got := err == nil; got != want || !got && out != "" {
		o.t.Fatalf("Helm manages the Secret: got %t (%q), want %t", got, out, want)
	}
}

func (o *operator) checkLogLevel(raised bool) {
	o.t.Helper()
	if args := installedPod(o.t, o.world).Containers[0].Args; slices.Contains(args, "--v=4") != raised {
		o.t.Errorf("got %q, want --v=4: %t", args, raised)
	}
}
