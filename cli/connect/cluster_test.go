package connect_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"underlay/cli/connect"
	"underlay/internal/testing/tooltest"
)

func TestRead_TakesSettingsOfManager(t *testing.T) {
	w := tooltest.NewLiving(t)
	w.DeployOld(w.ConfText(), "--cluster-cidr=10.244.0.0/16")
	var stderr bytes.Buffer
	s, err := connect.Options{Context: "prod", Dial: w.Target().Dial, Stderr: &stderr}.Read(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if s.UID != tooltest.Blue.UID || len(s.Nodes) != 2 || len(s.Services) != 1 {
		t.Errorf("got the ID %s, %d nodes and %d Services", s.UID, len(s.Nodes), len(s.Services))
	}
	if s.Setup.ClusterName != "blue" || !strings.Contains(stderr.String(), "context prod") {
		t.Errorf("got the name %s and the sources %q", s.Setup.ClusterName, &stderr)
	}
}

func TestRead_NamesWhatIsForbidden(t *testing.T) {
	for want, allowed := range map[string][]string{
		"read namespace kube-system": nil,
		"list nodes":                 {"get namespaces"},
		"list Services":              {"get namespaces", "list nodes"},
	} {
		w := tooltest.NewLiving(t)
		w.AllowOnly(allowed...)
		if _, err := w.Target().Read(t.Context()); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
	}
}

func TestReadPages_FollowsMarkers(t *testing.T) {
	pages := map[string][]int{"": {1, 2}, "2": {3, 4}}
	read := func(marker string) ([]int, string, error) { return pages[marker], "2", nil }
	got, err := connect.ReadPages(read, func(n int) bool { return n != 3 })
	if err != nil || !slices.Equal(got, []int{1, 2, 4}) {
		t.Errorf("got %v, %v", got, err)
	}
}
