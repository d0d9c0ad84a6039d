package guides

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	cli "underlay/cmd/underlay/app"
	sandbox "underlay/sandbox/cluster"
)

// startDemo runs underlay demo until the test ends, and returns the line that it tells its user to run.
func startDemo(t *testing.T) string {
	t.Helper()
	out, err := os.Create(filepath.Join(t.TempDir(), "demo.txt"))
	if err != nil {
		t.Fatal(err)
	}
	printed := func() string {
		text, _ := os.ReadFile(out.Name()) // an empty text fails the test
		return string(text)
	}
	keyboard, _ := io.Pipe()
	demo := cli.NewDemoCommand()
	demo.SetArgs([]string{"--no-color"})
	demo.SetIn(keyboard)
	demo.SetOut(out)
	demo.SetErr(out)
	ended := make(chan error, 1)
	go func() { ended <- demo.ExecuteContext(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil || t.Failed() {
			t.Errorf("the demo ended with %v:\n%s", err, printed())
		}
		_, _ = keyboard.Close(), out.Close()
	})
	await(t, "the end of the demo's stages", func(context.Context) bool {
		return len(ended) > 0 || strings.Contains(printed(), "Ctrl-C stops everything")
	})
	source := regexp.MustCompile(`source \S+/env`).FindString(printed())
	if source == "" {
		t.Fatal("the demo prints no line to source")
	}
	return source
}

func TestTutorial(t *testing.T) {
	needClient(t)
	kubernetes(t) // the first build takes longer than a step may
	source := startDemo(t)
	await(t, "the demo's kubectl", func(context.Context) bool {
		_, err := os.Stat(filepath.Join(filepath.Dir(strings.TrimPrefix(source, "source ")), "bin", "kubectl"))
		return err == nil
	})
	// The demo offers its own program as underlay, and here that is this test.
	tool, err := sandbox.BuildCommand(t.Context(), t.TempDir(), "underlay")
	if err != nil {
		t.Fatal(err)
	}
	source += "\nPATH='" + filepath.Dir(tool) + "':$PATH"
	for _, target := range []string{"web", "node node-1"} {
		if out := shell(t, source+"\nunderlay explain "+target); !strings.Contains(out, "nothing is broken") {
			t.Errorf("underlay explain %s:\n%s", target, out)
		}
	}
	routes := func() string { return shell(t, source+"\nopenstack router show kubernetes-router -c routes -f json") }
	own := shell(t, source+"\nkubectl get node node-1 -o jsonpath='{.spec.podCIDR}'")
	const foreign = "203.0.113.0/24"
	follow(t, "tutorial/local-demo.md", source, []step{
		{"3. Inspect the cluster", func(context.Context) bool { return strings.Count(routes(), "10.244.") == 3 }},
		{"4. Delete a route", func(context.Context) bool { return strings.Contains(routes(), own) }},
		{"5. Add your own route", func(context.Context) bool { return strings.Contains(routes(), foreign) }},
		{"6. Resize the load balancer", func(context.Context) bool {
			return strings.Contains(shell(t, source+"\nkubectl get events --field-selector reason=LoadBalancerReplaced"), "service/web")
		}},
		{"7. Remove a node", func(context.Context) bool {
			now := routes()
			return !strings.Contains(now, own) && strings.Contains(now, foreign)
		}},
	})
	shell(t, source+"\nopenstack server show node-1")
}
