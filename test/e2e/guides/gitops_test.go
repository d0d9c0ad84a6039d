package guides

import (
	_ "embed" // the module with the custom resource definitions
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/internal/version"
	"underlay/test/internal/guide"
	"underlay/test/internal/helm"
	"underlay/test/internal/pinned"
	"underlay/test/internal/testcluster"
)

const (
	gitOpsPage  = guide.Root + "/docs/how-to/deploy-with-gitops.md"
	installPage = guide.Root + "/docs/how-to/deploy.md"
)

var (
	//go:embed testdata/gitops.mod
	gitOpsMod []byte
	//go:embed testdata/gitops.sum
	gitOpsSum []byte
)

// gitOps is a cluster whose controller manager was installed with Helm, and a Git repository with the charts.
type gitOps struct {
	*testcluster.World
	t                         *testing.T
	prelude, helm, repository string
}

func newGitOps(t *testing.T) *gitOps {
	t.Helper()
	options := clusterOptions(t)
	program, err := helm.Program(helm.V3)
	if err != nil {
		t.Fatal(err)
	}
	g := &gitOps{World: testcluster.Start(t, options), t: t, helm: program, repository: t.TempDir()}
	g.prelude = preludeOf(g.World, options.Binaries) + "\nPATH='" + filepath.Dir(program) + "':$PATH\n"
	g.run("cp -r charts '" + g.repository + "'; git init --quiet '" + g.repository + "'")
	const heading = "Install the cloud controller manager"
	g.commit("values.yaml", guide.Code(t, installPage, heading, "yaml")[0])
	g.run("kubectl -n kube-system create secret generic cloud-config --from-file='" + g.CloudConfPath() + "'\n" +
		"cd '" + g.repository + "'\n" + guide.BlockOf(t, installPage, heading, "helm "))
	return g
}

func (g *gitOps) run(commands string) string {
	g.t.Helper()
	return shell(g.t, g.prelude+commands)
}

func (g *gitOps) apply(manifests string) {
	g.t.Helper()
	g.run("kubectl apply --validate=strict -f - <<'EOF'\n" + manifests + "\nEOF")
}

// code returns the first block of a section, with the test's commit in place of the placeholder.
func (g *gitOps) code(heading, language string) string {
	g.t.Helper()
	return strings.ReplaceAll(guide.Code(g.t, gitOpsPage, heading, language)[0], "COMMIT", g.run("git -C '"+g.repository+"' rev-parse HEAD"))
}

func (g *gitOps) commit(name, content string) {
	g.t.Helper()
	file := filepath.Join(g.repository, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		g.t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		g.t.Fatal(err)
	}
	g.run("cd '" + g.repository + "'; git add --all; git -c user.name=test -c user.email=test@example.com commit --quiet --message=" + name)
}

// define creates custom resource definitions from the files of a module.
func (g *gitOps) define(module string, files ...string) {
	g.t.Helper()
	source, err := pinned.Module{Name: "gitops", Mod: gitOpsMod, Sum: gitOpsSum}.Source(g.t.Context(), module)
	if err != nil {
		g.t.Fatal(err)
	}
	g.run("cd '" + source + "'; kubectl create -f " + strings.Join(files, ",") + "\n" + awaitDefinitions)
}

func (g *gitOps) podTemplate() string {
	g.t.Helper()
	return g.run("kubectl -n kube-system get daemonset openstack-cloud-controller-manager -o jsonpath='{.spec.template}'")
}

// TestGitOps_Flux validates the guide's objects with the definitions of Flux. Its controllers do not run: Helm upgrades the
// release that the HelmRelease names, with the version that Flux gives to a chart from Git.
func TestGitOps_Flux(t *testing.T) {
	g := newGitOps(t)
	g.define("github.com/fluxcd/source-controller", "config/crd/bases/source.toolkit.fluxcd.io_gitrepositories.yaml")
	g.define("github.com/fluxcd/helm-controller", "config/crd/bases/helm.toolkit.fluxcd.io_helmreleases.yaml")
	upgrade := func(objects string) string {
		g.apply(objects)
		g.run("cd '" + g.repository + "'\n" + `field() { kubectl -n kube-system get helmreleases -o jsonpath="{.items[0].$1}"; }
helm package "$(field spec.chart.spec.chart)" --version "` + strings.TrimPrefix(version.Release, "v") + `+$(git rev-parse --short=12 HEAD)"
field spec.values | helm -n kube-system upgrade "$(field metadata.name)" ./*.tgz -f -`)
		return g.podTemplate()
	}
	objects := g.code("Flux", "yaml")
	first := upgrade(objects)
	if again := upgrade(objects); again != first {
		t.Errorf("the same values have changed the pod template from\n%s\nto\n%s", first, again)
	}
	if upgrade(strings.Replace(objects, `revision: "1"`, `revision: "2"`, 1)) == first {
		t.Error("a new revision in the annotation has not changed the pod template")
	}
	g.run("kubectl -n kube-system get secret cloud-config")
}
