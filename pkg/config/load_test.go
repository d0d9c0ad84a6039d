package config_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"underlay/pkg/config"
)

func TestLoad_FilesTooLarge(t *testing.T) {
	const withClouds = useClouds + "clouds-file=DIR/clouds.yaml\n"
	for large, conf := range map[string]string{
		"cloud.conf": "", "clouds.yaml": withClouds, "secure.yaml": withClouds, "clouds-public.yaml": withClouds,
		"ca.pem":   confKeystone + confPassword + "ca-file=DIR/ca.pem\n",
		"cert.pem": confKeystone + confPassword + "cert-file=DIR/cert.pem\nkey-file=DIR/key.pem\n",
		"key.pem":  confKeystone + confPassword + "cert-file=DIR/cert.pem\nkey-file=DIR/key.pem\n",
	} {
		files := map[string]string{
			"cloud.conf": conf, "clouds.yaml": cloudWith("profile: v", yamlPassword), "clouds-public.yaml": "", "cert.pem": "", "key.pem": "",
		}
		files[large] = ""
		_, dir := environment(t, nil, files)
		if err := os.Truncate(filepath.Join(dir, large), 8<<20); err != nil {
			t.Fatal(err)
		}
		_, report := config.Load(filepath.Join(dir, "cloud.conf"))
		got := lines(report, config.Error)
		if len(got) != 1 || !strings.Contains(got[0], "longer than the limit of") || strings.Contains(got[0], "permissions") {
			t.Errorf("%s: got %q, want one error that names the limit", large, got)
		}
	}
}
