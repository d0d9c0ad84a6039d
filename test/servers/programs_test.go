//go:build linux

package servers_test

import (
	_ "embed" // the build module
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"underlay/internal/testing/skip"
	"underlay/internal/version"
	"underlay/sandbox/gocommand"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/helm"
	"underlay/test/internal/pinned"
)

// top is the top of the source tree.
const top = "../.."

const (
	providerModule  = "github.com/terraform-provider-openstack/terraform-provider-openstack/v3"
	providerVersion = "3.4.0"
	tofuVersion     = "1.11.5"
)

var (
	//go:embed build/provider.mod
	providerMod []byte
	//go:embed build/provider.sum
	providerSum []byte
)

// programs are paths by the names of programs.
type programs map[string]string

// buildPrograms returns those of Kubernetes and of the product, helm, tofu and its provider.
func buildPrograms(t *testing.T) programs {
	t.Helper()
	found, err := kube.Build(t.Context(), kube.LogProgress(os.Stderr),
		kube.Etcd, kube.APIServer, kube.ControllerManager, kube.Scheduler, kube.Kubectl, kube.Kubelet, kube.Proxy, kube.Kubeadm)
	must(t, err)
	all := programs(found)

	product := t.TempDir()
	ldflags := "-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=" + version.Release
	build, clean := gocommand.New(t.Context(), []string{"CGO_ENABLED=0"}, "build", ldflags, "-o", product+"/", top+"/cmd/...")
	defer clean()
	run(t, build)
	entries, err := os.ReadDir(product)
	must(t, err)
	for _, entry := range entries {
		all[entry.Name()] = filepath.Join(product, entry.Name())
	}

	all["helm"], err = helm.Program(helm.V4)
	must(t, err)
	all["provider"], err = pinned.Module{Name: "openstack-provider", Mod: providerMod, Sum: providerSum}.Build(t.Context(), providerModule, "", say)
	must(t, err)
	all["tofu"] = findTofu(t)
	return all
}

// findTofu returns the OpenTofu of PATH, or else installs that of conda-forge into the user's cache.
func findTofu(t *testing.T) string {
	t.Helper()
	if path, err := exec.LookPath("tofu"); err == nil {
		return path
	}
	dir := filepath.Join(cacheDir(t), "opentofu-"+tofuVersion)
	path := filepath.Join(dir, "bin", "tofu")
	if _, err := os.Stat(path); err == nil {
		return path
	}
	if _, err := exec.LookPath("micromamba"); err != nil {
		skip.Lacking(t, "servers", "the program tofu, or micromamba to install it")
	}
	run(t, exec.CommandContext(t.Context(), "micromamba", "create", "-q", "-y", "-p", dir, "-c", "conda-forge", "opentofu="+tofuVersion))
	return path
}

// mirrorProvider returns a configuration file with which `tofu init` finds the provider without a registry.
func mirrorProvider(t *testing.T, provider string) string {
	t.Helper()
	mirror := t.TempDir()
	dir := filepath.Join(mirror, "registry.opentofu.org/terraform-provider-openstack/openstack", providerVersion, "linux_"+runtime.GOARCH)
	must(t, os.MkdirAll(dir, 0o755))
	run(t, exec.CommandContext(t.Context(), "cp", provider, filepath.Join(dir, "terraform-provider-openstack_v"+providerVersion)))
	file := filepath.Join(mirror, "tofurc")
	must(t, os.WriteFile(file, fmt.Appendf(nil, "provider_installation {\n  filesystem_mirror { path = %q }\n}\n", mirror), 0o644))
	return file
}

func cacheDir(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	must(t, err)
	dir := filepath.Join(cache, "underlay", "servers")
	must(t, os.MkdirAll(dir, 0o755))
	return dir
}

func say(what string) { fmt.Fprintln(os.Stderr, what) }

// run returns the standard output and error of a command that must succeed.
func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd.Path, err, out)
	}
	return string(out)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
