package charts_test

import (
	"strings"
	"testing"

	"underlay/test/internal/helm"
)

func TestCharts_KubeVersion(t *testing.T) {
	for _, release := range []helm.Release{controllerRelease(""), driverRelease("")} {
		for version, accepted := range map[string]bool{
			"v1.18.20": false, "v1.19.0": true, "v1.30.4-gke.1": true, "v1.30.2+k3s1": true, "v1.38.0-rc.1": true,
		} {
			_, err := helm.Template(t, release, "--kube-version="+version)
			if (err == nil) != accepted || err != nil && !strings.Contains(err.Error(), "kubeVersion") {
				t.Errorf("%s on %s: got %v, want accepted: %v", release.Chart, version, err, accepted)
			}
		}
	}
}
