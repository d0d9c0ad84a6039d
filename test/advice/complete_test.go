package advice

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const onRealAPI = "TestExplain_FixEndsOutage" // runs the real clients in a shell, against a real API server

// otherRows have the commands that TestAdvice_EndsProblem does not follow.
var otherRows = []row{
	{name: "deleted VIP port", followedBy: onRealAPI, steps: []string{"loadbalancer failover", "loadbalancer delete --cascade"}},
	{name: "wrong route", followedBy: onRealAPI, steps: []string{"router unset --route"}},
	{name: "port that is DOWN", followedBy: onRealAPI, steps: []string{"server reboot --hard"}},
	{name: "stale route on an HA router", followedBy: "TestVerify_L3Agent_HA", steps: []string{"ip route flush", "router set --disable"}},
	{name: "flannel with direct routing", steps: []string{"rollout restart %s"},
		notFollowed: "The simulator has no flannel. The step is part of turning the tunnel off, and is shown only when that loses no traffic."},
	{name: "migration by Helm that is undone", followedBy: "TestHelm_AnyOrder", steps: []string{"helm rollback"}},
	{name: "PVC deleted after a handover", followedBy: "TestVolume_ClaimDeletedAfterTheMove", steps: []string{"kubectl delete pv %s"}},
	{name: "pending PVC in the way of a handover", steps: []string{"kubectl delete pvc -n"},
		notFollowed: "The PVC has no PersistentVolume, so no pod runs with it."},
	{name: "disk with data that is not needed", followedBy: "TestMarker_AdviceWorks", steps: []string{"blkdiscard --zeroout"}},
	{name: "node label that differs from the driver's topology", steps: []string{"label node NODE KEY-"},
		notFollowed: "Only a real kubelet refuses the registration. Running pods do not depend on the label, and the kubelet sets it again."},
}

// A command is recognized by its words. So this test misses one whose verb is a variable, and a known command in a new
// message.
func TestAdvice_EveryCommandHasRow(t *testing.T) {
	found := 0
	readSources(t, []string{"cli", "pkg", "internal", "cmd", "charts", "manifests/monitoring"}, func(path, text string) {
		if strings.HasSuffix(path, "_test.go") || strings.HasSuffix(path, ".md") || strings.Contains(path, "internal/testing/") {
			return
		}
		for _, command := range commandsIn(asPrinted.Replace(goComment.ReplaceAllString(text, ""))) {
			if !destructive.MatchString(command) {
				continue
			}
			found++
			if !slices.ContainsFunc(rows, func(r row) bool { return r.hasStepFor(command) }) {
				t.Errorf("%s prints %q, which no row has as a step", path, command)
			}
		}
	})
	if found < 50 {
		t.Errorf("found only %d commands, so the search is broken", found)
	}
}

var (
	goComment = regexp.MustCompile(`(?m)(^|\s)// .*$`)
	// asPrinted puts each string literal on a line of its own, and completes the commands that are built from parts.
	asPrinted = strings.NewReplacer(`Kubectl.command("`, "\nkubectl ", `"`, "\n")
)

func TestAdvice_NamedTestsExist(t *testing.T) {
	missing := slices.DeleteFunc(slices.Clone(otherRows), func(r row) bool { return r.notFollowed != "" })
	readSources(t, []string{"cli", "pkg", "test"}, func(_, text string) {
		missing = slices.DeleteFunc(missing, func(r row) bool { return strings.Contains(text, "\nfunc "+r.followedBy+"(") })
	})
	for _, r := range missing {
		t.Errorf("%s: there is no test %q", r.name, r.followedBy)
	}
}

// readSources visits the files below folders of the module, except test data.
func readSources(t *testing.T, folders []string, visit func(path, text string)) {
	t.Helper()
	for _, folder := range folders {
		err := filepath.WalkDir(filepath.Join("../..", folder), func(path string, entry fs.DirEntry, err error) error {
			if err != nil || !entry.Type().IsRegular() || strings.Contains(path, "/testdata/") {
				return err
			}
			text, err := os.ReadFile(path)
			visit(path, string(text))
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
