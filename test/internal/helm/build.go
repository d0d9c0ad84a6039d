package helm

import (
	"context"
	_ "embed" // the build modules
	"fmt"
	"os"
	"path/filepath"

	"underlay/test/internal/pinned"
)

var (
	//go:embed build/helm.mod
	helmMod []byte
	//go:embed build/helm.sum
	helmSum []byte
	//go:embed build/monitoring.mod
	monitoringMod []byte
	//go:embed build/monitoring.sum
	monitoringSum []byte
)

// operator is the module with the definitions of ServiceMonitor and its kin.
const operator = "github.com/prometheus-operator/prometheus-operator"

// build returns the path of a version's program.
func build(ctx context.Context, v Version) (string, error) {
	module := pinned.Module{Name: "helm", Mod: helmMod, Sum: helmSum}
	return module.Build(ctx, "helm.sh/helm/"+string(v)+"/cmd/helm", v.stamp(), func(what string) { fmt.Fprintln(os.Stderr, what) })
}

// definitions returns the files that define the kinds of the Prometheus operator.
func definitions(ctx context.Context) ([]string, error) {
	source, err := pinned.Module{Name: "monitoring", Mod: monitoringMod, Sum: monitoringSum}.Source(ctx, operator)
	if err != nil {
		return nil, err
	}
	var files []string
	for _, kind := range []string{"servicemonitors", "podmonitors", "prometheusrules"} {
		files = append(files, filepath.Join(source, "example", "prometheus-operator-crd", "monitoring.coreos.com_"+kind+".yaml"))
	}
	return files, nil
}
