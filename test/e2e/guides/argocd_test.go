package guides

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"underlay/internal/testing/porttest"
	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/pinned"
	"underlay/test/internal/testcluster"
)

// Argo CD's CLI also contains its controllers. Its version is that of testdata/gitops.mod.
var (
	argoCD = pinned.Package{Name: "argocd-cli", Version: "3.4.3"}
	redis  = pinned.Package{Name: "redis-server", Version: "8.8.0"}
)

// TestGitOps_ArgoCD follows the guide with the real application controller and repository server.
func TestGitOps_ArgoCD(t *testing.T) {
	if !pinned.CanInstall() {
		skip.Lacking(t, "argocd", "micromamba, to install Argo CD")
	}
	skip.Lacking(t, "argocd")
	g := newGitOps(t)
	controller := g.Lead()
	g.JoinAll(1, 2)
	g.Untainted("node-1", "node-2")
	g.startArgoCD()

	applications := strings.ReplaceAll(g.code("Argo CD", "yaml"), "https://git.example.com/team/underlay.git", "file://"+g.repository)
	g.apply(applications)
	g.run(g.code("Argo CD", "sh"))
	g.run("kubectl get storageclass cinder; kubectl -n kube-system get deployment openstack-cinder-csi-controllerplugin")
	g.wantStaysInSync("openstack-ccm")
	g.wantStaysInSync("cinder-csi")

	// An edit of the Secret restarts nothing, and the annotation does. The test does the kubelet's part of both.
	installed := g.podTemplate()
	if err := g.WriteCloudConf(g.CloudConf() + "\n" + g.code("Keep addresses through a prune", "ini")); err != nil {
		t.Fatal(err)
	}
	g.run("kubectl -n kube-system create secret generic cloud-config --from-file='" + g.CloudConfPath() + "' --dry-run=client -o yaml | kubectl replace -f -")
	await(t, "the event that names the setting", func(context.Context) bool {
		return strings.Contains(g.run(g.code("Apply a change of the Secret", "sh")), "keep-floatingip")
	})
	g.wantStaysInSync("openstack-ccm")
	if g.podTemplate() != installed {
		t.Error("the edit of the Secret has changed the pod template")
	}
	g.apply(strings.Replace(applications, `revision: "1"`, `revision: "2"`, 1))
	await(t, "a new pod template", func(context.Context) bool { return g.podTemplate() != installed })
	if err := controller.Stop(patience); err != nil {
		t.Fatal(err)
	}
	g.Lead()

	for name, options := range map[string]string{"client-side": "[]", "server-side": "[ServerSideApply=true]"} {
		g.pruneAndRestore(name, options)
	}
}

// pruneAndRestore syncs two Services, removes them from Git, and adds them again. One has the guide's annotations.
func (g *gitOps) pruneAndRestore(app, syncOptions string) {
	const spec = "spec: {type: LoadBalancer, selector: {app: web}, ports: [{port: 80}]}\n"
	plain, protected := app+"-plain", app+"-protected"
	services := fmt.Sprintf("apiVersion: v1\nkind: Service\nmetadata: {name: %s}\n%s---\napiVersion: v1\nkind: Service\n%s  name: %s\n%[2]s",
		plain, spec, g.code("Keep addresses through a prune", "yaml"), protected)
	g.commit(app+"/other.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: "+app+"}}")
	g.commit(app+"/services.yaml", services)
	g.apply(fmt.Sprintf(`apiVersion: argoproj.io/v1alpha1
kind: Application
metadata: {name: %[1]s, namespace: argocd}
spec:
  project: default
  destination: {server: "https://kubernetes.default.svc", namespace: default}
  source: {repoURL: "file://%[2]s", targetRevision: HEAD, path: %[1]s}
  syncPolicy: {automated: {prune: true, selfHeal: true}, syncOptions: %[3]s}`, app, g.repository, syncOptions))
	addressOf := func(name string) string {
		g.run("kubectl wait --for=create --timeout=5m service/" + name)
		return g.Address(name)
	}
	address, kept := addressOf(plain), addressOf(protected)
	g.wantStaysInSync(app)
	balancer := g.Service(plain).Annotations[testcluster.Annotation+"load-balancer-id"]

	g.commit(app+"/services.yaml", "")
	g.refresh(app)
	g.run("kubectl wait --for=delete --timeout=5m service/" + plain)
	if service := g.Service(protected); service.DeletionTimestamp != nil {
		g.t.Errorf("%s was pruned", protected)
	}
	g.commit(app+"/services.yaml", services)
	g.refresh(app)
	if got, want := addressOf(plain)+" "+addressOf(protected), address+" "+kept; got != want {
		g.t.Errorf("got the addresses %s after the prune, want %s", got, want)
	}
	if g.Service(plain).Annotations[testcluster.Annotation+"load-balancer-id"] == balancer {
		g.t.Errorf("%s has the same load balancer, so it was not pruned", plain)
	}
}

// refresh makes Argo CD render an application again, and waits until it has compared the result with the cluster.
func (g *gitOps) refresh(app string) {
	g.t.Helper()
	g.run("kubectl -n argocd annotate --overwrite application " + app + " argocd.argoproj.io/refresh=hard")
	await(g.t, "the refresh of "+app, func(context.Context) bool {
		return g.application(app, `{.metadata.annotations.argocd\.argoproj\.io/refresh}`) == ""
	})
}

// wantStaysInSync checks that Argo CD finds no difference, and has not needed a second sync for that.
func (g *gitOps) wantStaysInSync(app string) {
	g.t.Helper()
	const lastSync = "{.status.operationState.startedAt} {.status.operationState.operation.sync.autoHealAttemptsCount}"
	g.run("kubectl -n argocd wait application " + app + " --for=jsonpath='{.status.operationState.phase}'=Succeeded --timeout=5m")
	before := g.application(app, lastSync)
	g.refresh(app)
	g.refresh(app)
	if got, want := g.application(app, "{.status.sync.status} "+lastSync), "Synced "+strings.Fields(before)[0]; got != want {
		g.t.Errorf("%s: got the status, the time of the last sync and the number of corrections %q, want %q", app, got, want)
	}
}

func (g *gitOps) application(name, jsonPath string) string {
	g.t.Helper()
	return g.run("kubectl -n argocd get application " + name + " -o jsonpath='" + jsonPath + "'")
}

// startArgoCD runs the controllers of Argo CD outside the cluster, until the test ends.
func (g *gitOps) startArgoCD() {
	t := g.t
	g.define("github.com/argoproj/argo-cd/v3", "manifests/crds/application-crd.yaml", "manifests/crds/appproject-crd.yaml")
	g.run("kubectl apply -f test/e2e/guides/testdata/argocd.yaml")

	dir, cache, repositories := t.TempDir(), porttest.Reserve(t), porttest.Reserve(t)
	run := func(from pinned.Package, program, name string, args ...string) {
		path, err := from.Install(t.Context(), program)
		if err != nil {
			t.Fatal(err)
		}
		start(t, kube.ProcessSpec{Name: name, Path: path, Args: args, Env: []string{
			"ARGOCD_BINARY_NAME=" + name, "ARGOCD_FAKE_IN_CLUSTER=true", "ARGOCD_GPG_ENABLED=false", "ARGOCD_LOG_LEVEL=warn",
			"ARGOCD_ASK_PASS_SOCK=" + filepath.Join(dir, "socket"), "KUBECONFIG=" + g.Kubeconfig(), "HOME=" + dir, "TMPDIR=" + dir,
			"PATH=" + filepath.Dir(g.helm) + ":" + os.Getenv("PATH"),
		}})
	}
	run(redis, "redis-server", "redis", "--bind", "127.0.0.1", "--port", strconv.Itoa(cache.Number), "--save", "")
	run(argoCD, "argocd", "argocd-repo-server", "--redis="+cache.Loopback(), "--address=127.0.0.1", "--port="+strconv.Itoa(repositories.Number),
		"--metrics-address=127.0.0.1", "--metrics-port=0")
	run(argoCD, "argocd", "argocd-application-controller", "--redis="+cache.Loopback(), "--repo-server="+repositories.Loopback(),
		"--namespace=argocd", "--metrics-port=0", "--app-resync=10", "--app-resync-jitter=0")
}
