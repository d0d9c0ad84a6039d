package migration_test

import (
	"testing"

	"golang.org/x/text/encoding/unicode"
	v1 "k8s.io/api/core/v1"

	"underlay/cli/migration"
	"underlay/internal/testing/kubetest"
)

func TestFiles_CloudConfInUTF16(t *testing.T) {
	secret := secretOf("s", "Zürich")
	content, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().Bytes(secret.Data["cloud.conf"])
	must(t, err)
	secret.Data["cloud.conf"] = content
	client := kubetest.NewAPI(secret, ofKind(migration.DaemonSet, v1.Container{
		Name: "it", Image: oldImage, Command: []string{program, provider, "--cloud-config=/c/cloud.conf"},
		VolumeMounts: []v1.VolumeMount{{Name: "conf", MountPath: "/c"}},
	}, v1.Volume{Name: "conf", VolumeSource: v1.VolumeSource{Secret: &v1.SecretVolumeSource{SecretName: "s"}}}))
	cfg, report, err := only(t, client).Config(t.Context())
	must(t, err)
	if cfg.Global.Region != "Zürich" || len(report.Problems) > 0 {
		t.Errorf("got the region %q and the problems %v", cfg.Global.Region, report.Problems)
	}
}
