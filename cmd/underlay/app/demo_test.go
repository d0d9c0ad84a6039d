package app

import (
	"strings"
	"testing"
)

func TestDemo_InvalidFlags(t *testing.T) {
	for want, arg := range map[string]string{
		"between 1 and 25":            "--nodes=0",
		"30 routes":                   "--nodes=26",
		"--cluster-cidr":              "--cluster-cidr=10.244.0.0",
		"unknown flag":                "--twice",
		"serve the simulated cloud":   "--listen=256.0.0.1:0",
		`unknown command "something"`: "something",
	} {
		if code, out := run(t, "demo", arg); code != 1 || !strings.Contains(out, want) {
			t.Errorf("%s: got exit code %d and %q, want %q", arg, code, out, want)
		}
	}
}
