// Package architecture checks who may import whom. The rules
// are those of docs/developing/architecture.md; a change of one is a decision
// and belongs in docs/adr.
package architecture_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// rule forbids packages to import others. Patterns are path.Match on the import
// path; "/..." at the end also matches everything below.
type rule struct {
	name         string
	from, except []string // who the rule binds, and who of them is free
	not, but     []string // what is forbidden, and what of it is allowed
	deep         bool     // also what the imports import
	breakage     string   // what goes wrong when the rule is broken
}

// layers are the top-level folders. A package imports only from its own layer and from later ones.
var layers = [][]string{{"cmd", "hack", "test"}, {"sandbox"}, {"cli"}, {"pkg"}, {"internal"}}

// layerRules returns a rule for each folder below the first layer.
func layerRules() (result []rule) {
	var above []string
	for _, layer := range layers {
		var patterns []string
		for _, folder := range layer {
			patterns = append(patterns, "underlay/"+folder+"/...")
		}
		if len(above) > 0 {
			result = append(result, rule{
				name:     strings.Join(layer, ", ") + " imports only from the folders below it",
				from:     patterns,
				except:   []string{"underlay/internal/testing/..."},
				not:      slices.Clone(above),
				breakage: "imports must point from cmd to sandbox, cli, pkg and internal, in this order",
			})
		}
		above = append(above, patterns...)
	}
	return result
}

var rules = append(layerRules(), []rule{
	{
		name:     "what runs in a cluster links neither the CLI nor test code",
		from:     []string{"underlay/cmd/openstack-cloud-controller-manager/...", "underlay/cmd/cinder-csi-plugin/..."},
		not:      []string{"underlay/cli/...", "underlay/sandbox/...", "underlay/internal/testing/..."},
		deep:     true,
		breakage: "production binaries would contain code that they never run",
	},
	{
		name:     "only tests use the test helpers",
		from:     []string{"underlay/cli/...", "underlay/pkg/...", "underlay/internal/..."},
		except:   []string{"underlay/internal/testing/..."},
		not:      []string{"underlay/internal/testing/..."},
		breakage: "the helpers import from every folder",
	},
	{
		name:     "only pkg/openstack and what is below it speak gophercloud",
		from:     []string{"underlay/..."},
		except:   []string{"underlay/pkg/openstack/...", "underlay/internal/testing/tooltest"},
		not:      []string{"github.com/gophercloud/..."},
		breakage: "a second place would classify errors and count calls in its own way",
	},
	{
		name:     "the connection is small",
		from:     []string{"underlay/pkg/openstack/session/...", "underlay/pkg/openstack/storage/..."},
		not:      append([]string{"k8s.io/client-go/...", "k8s.io/cloud-provider/...", "underlay/pkg/openstack"}, features...),
		but:      []string{"underlay/pkg/volumes/block"},
		deep:     true,
		breakage: "what needs only the connection would carry the controllers and Kubernetes' clients in its memory",
	},
	{
		name:     "features know neither each other nor the cloud client",
		from:     features,
		not:      append([]string{"underlay/pkg/openstack/...", "underlay/pkg/cloudprovider/..."}, features...),
		but:      []string{"underlay/pkg/config"},
		breakage: "a feature could no longer be read, tested or replaced alone",
	},
	{
		name:     "the work of a command knows no flags",
		from:     []string{"underlay/cli/...", "underlay/sandbox/..."},
		except:   []string{"underlay/cli/migration"}, // migration parses the flags of a workload
		not:      []string{"github.com/spf13/cobra", "github.com/spf13/pflag"},
		breakage: "it could no longer be called or tested without a command line",
	},
	{
		name:     "the output of the CLI knows no command",
		from:     []string{"underlay/cli/report"},
		not:      []string{"underlay/pkg/...", "underlay/cli/..."},
		but:      []string{"underlay/cli/finding"},
		breakage: "the commands could not share it",
	},
	{
		name:     "the snapshot knows none of its readers",
		from:     []string{"underlay/cli/snapshot"},
		not:      []string{"underlay/cli/explain", "underlay/cli/verify/...", "underlay/cli/handover", "underlay/cli/preflight", "underlay/cli/commands/..."},
		deep:     true,
		breakage: "they could not share it",
	},
	{
		name:     "the simulator shares no code with the cloud client",
		from:     []string{"underlay/sandbox/openstack/..."},
		not:      []string{"underlay/...", "github.com/gophercloud/..."},
		but:      []string{"underlay/sandbox/openstack/..."},
		deep:     true,
		breakage: "one misunderstanding of the API could hide in both",
	},
	{
		name:     "the CSI driver is small",
		from:     []string{"underlay/cmd/cinder-csi-plugin/...", "underlay/pkg/volumes/...", "underlay/pkg/openstack/storage/..."},
		not:      []string{"k8s.io/cloud-provider/...", "k8s.io/apiserver/...", "k8s.io/api/...", "k8s.io/client-go/kubernetes/...", "k8s.io/client-go/tools/cache/..."},
		deep:     true,
		breakage: "it runs on every node, and each node would hold their memory",
	},
}...)

// features are the packages that each serve one part of the cloud provider.
var features = []string{"underlay/pkg/instances/...", "underlay/pkg/routes/...", "underlay/pkg/loadbalancer/...", "underlay/pkg/volumes/..."}

type goPackage struct {
	ImportPath    string
	Imports, Deps []string
}

func TestDependencies_PointOneWay(t *testing.T) {
	packages := list(t)
	if len(packages) < 10 {
		t.Fatalf("go list found only %d packages: the rules would hold by absence", len(packages))
	}
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			for _, p := range packages {
				for _, broken := range r.broken(p) {
					t.Errorf("%s imports %s: %s", p.ImportPath, broken, r.breakage)
				}
			}
		})
	}
}

func TestFolders_HaveOneRole(t *testing.T) {
	packages := list(t)
	inCluster, users := map[string]bool{}, map[string]map[string]bool{}
	for _, p := range packages {
		if p.ImportPath == "underlay/cmd/openstack-cloud-controller-manager" || p.ImportPath == "underlay/cmd/cinder-csi-plugin" {
			for _, dep := range p.Deps {
				inCluster[dep] = true
			}
		}
		if parts := strings.Split(p.ImportPath, "/"); parts[1] == "cmd" || parts[1] == "cli" || parts[1] == "pkg" {
			for _, dep := range p.Deps {
				if users[dep] == nil {
					users[dep] = map[string]bool{}
				}
				if parts[1] != "cmd" || slices.Contains(p.Imports, dep) {
					users[dep][path.Join(parts[1:3]...)] = true
				}
			}
		}
	}
	for _, p := range packages {
		switch folder := strings.Split(p.ImportPath, "/")[1]; {
		case !slices.Contains(slices.Concat(layers...), folder):
			t.Errorf("%s is in no layer, so no rule applies to it", p.ImportPath)
		case folder == "pkg" && !inCluster[p.ImportPath]:
			t.Errorf("%s does not run in a cluster: move it out of pkg", p.ImportPath)
		case folder == "internal" && !strings.HasPrefix(p.ImportPath, "underlay/internal/testing/") && len(users[p.ImportPath]) < 2:
			t.Errorf("%s is not shared: move it to the package that uses it", p.ImportPath)
		}
	}
}

// TestRules_CanFail shows each rule a package that breaks it.
func TestRules_CanFail(t *testing.T) {
	for from, imported := range map[string]string{
		"underlay/pkg/routes":                "github.com/gophercloud/gophercloud/v2",
		"underlay/pkg/instances":             "underlay/pkg/routes",
		"underlay/pkg/routes/plan":           "underlay/pkg/loadbalancer/tree",
		"underlay/cli/migration":             "underlay/cmd/cinder-csi-plugin/app",
		"underlay/pkg/cloudprovider":         "underlay/sandbox/openstack",
		"underlay/internal/batch":            "underlay/pkg/routes",
		"underlay/internal/poll":             "underlay/pkg/volumes/block",
		"underlay/sandbox/openstack":         "underlay/internal/cloud",
		"underlay/cmd/cinder-csi-plugin/app": "k8s.io/client-go/kubernetes",

		"underlay/cli/commands/cleanup":  "github.com/spf13/cobra",
		"underlay/cli/report":            "underlay/cli/explain",
		"underlay/cmd/cinder-csi-plugin": "underlay/cli/report",
		"underlay/pkg/config":            "underlay/cli/report",
		"underlay/cli/verify":            "underlay/sandbox/openstack",
		"underlay/sandbox/demo":          "underlay/test/internal/api",
		"underlay/cli/locate":            "underlay/internal/testing/cloudtest",
		"underlay/cli/snapshot":          "underlay/cli/explain",
		"underlay/pkg/volumes/cluster":   "k8s.io/api/core/v1",
		"underlay/pkg/openstack/session": "k8s.io/client-go/rest",
		"underlay/pkg/openstack/storage": "underlay/pkg/volumes/controller",
	} {
		p := goPackage{ImportPath: from, Imports: []string{imported}, Deps: []string{imported}}
		found := false
		for _, r := range rules {
			found = found || len(r.broken(p)) > 0
		}
		if !found {
			t.Errorf("no rule forbids %s to import %s", from, imported)
		}
	}
}

func (r rule) broken(p goPackage) []string {
	if !matchAny(r.from, p.ImportPath) || matchAny(r.except, p.ImportPath) {
		return nil
	}
	imports := p.Imports
	if r.deep {
		imports = p.Deps
	}
	var out []string
	for _, i := range imports {
		own := strings.HasPrefix(i, p.ImportPath+"/") || i == p.ImportPath || feature(i) != "" && feature(i) == feature(p.ImportPath)
		if !own && matchAny(r.not, i) && !matchAny(r.but, i) {
			out = append(out, i)
		}
	}
	return out
}

// feature is the pattern of the feature that a package is a part of, or "".
func feature(importPath string) string {
	for _, f := range features {
		if matchAny([]string{f}, importPath) {
			return f
		}
	}
	return ""
}

func matchAny(patterns []string, importPath string) bool {
	for _, pattern := range patterns {
		if root, deep := strings.CutSuffix(pattern, "/..."); deep && (importPath == root || strings.HasPrefix(importPath, root+"/")) {
			return true
		}
		if ok, _ := path.Match(pattern, importPath); ok {
			return true
		}
	}
	return false
}

func list(t *testing.T) []goPackage {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", "list", "-json=ImportPath,Imports,Deps", "underlay/...")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var packages []goPackage
	for dec := json.NewDecoder(out); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			t.Fatalf("read go list: %v", err)
		}
		packages = append(packages, p)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatalf("go list: %v", err)
	}
	return packages
}
