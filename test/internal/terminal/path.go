package terminal

import (
	"encoding/json"
	"slices"
	"strings"
	"time"

	"underlay/cli/explain"
	"underlay/test/internal/guide"
)

// patience is more than a busy machine needs to show an outage, or its end.
const patience = 3 * time.Minute

// With returns the terminal with more environment variables, which win over those that it has.
func (te *Terminal) With(env ...string) *Terminal {
	return &Terminal{te.t, te.cluster, slices.Concat(te.env, env)}
}

// Fix waits until the fix that explain prints for an object, such as "svc/web", contains a text. It runs all its lines.
func (te *Terminal) Fix(object, contains string) {
	te.t.Helper()
	chain := te.await(object, "a fix with "+contains, func(c *explain.Chain) bool {
		return c.Broken != "" && strings.Contains(strings.Join(c.BrokenHop().Fix, "\n"), contains)
	})
	for _, line := range chain.BrokenHop().Fix {
		te.t.Log(line)
		te.Run(line)
	}
}

// FixByManual waits until the fix of an object names a section of the manual, and runs the command of that section that
// contains a text. values are pairs of a placeholder and its value.
func (te *Terminal) FixByManual(object, contains string, values ...string) {
	te.t.Helper()
	var section string
	te.await(object, "a section of the manual with "+contains, func(c *explain.Chain) bool {
		if c.Broken != "" {
			section = guide.Referenced(te.t, strings.Join(c.BrokenHop().Fix, "\n"))
		}
		return strings.Contains(section, contains)
	})
	lines := strings.Split(strings.ReplaceAll(section, "\\\n", ""), "\n")
	at := slices.IndexFunc(lines, func(line string) bool { return strings.Contains(line, contains) })
	te.Run(strings.NewReplacer(values...).Replace(lines[at]))
}

// Works waits until no hop of an object fails or waits. It ignores the controller manager, and the hops named.
func (te *Terminal) Works(object string, ignored ...string) {
	te.t.Helper()
	te.await(object, "no fault", func(c *explain.Chain) bool {
		return !slices.ContainsFunc(c.Hops, func(h explain.Hop) bool {
			return h.State != explain.OK && h.State != explain.None && h.Hop != "controller manager" && !slices.Contains(ignored, h.Hop)
		})
	})
}

func (te *Terminal) await(object, want string, good func(*explain.Chain) bool) *explain.Chain {
	te.t.Helper()
	command := "underlay explain --timeout 1m " + object
	for end := time.Now().Add(patience); time.Now().Before(end); time.Sleep(time.Second) {
		var chain explain.Chain
		if err := json.Unmarshal([]byte(te.Run(command+" -o json")), &chain); err != nil {
			te.t.Fatal(err)
		}
		if good(&chain) {
			return &chain
		}
	}
	te.t.Fatalf("want %s, got:\n%s", want, te.Run(command))
	return nil
}
