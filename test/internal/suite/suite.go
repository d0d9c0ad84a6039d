// Package suite runs cases of Kubernetes' own end-to-end suite, each in a process of its own, and makes
// the images of their pods without a registry.
package suite

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Suite is the suite's program with the cluster that it tests.
type Suite struct {
	// Program is E2E of sandbox/kubernetes.
	Program string
	// Args name the cluster.
	Args []string
	// Logs is the folder for the output of the cases.
	Logs string
}

// spec is what Ginkgo's JSON report says of a case (github.com/onsi/ginkgo/v2/types, SpecReport).
type spec struct {
	ContainerHierarchyTexts           []string
	LeafNodeType, LeafNodeText, State string
	Failure                           struct{ Message string }
}

// name is the text that -ginkgo.focus is matched against.
func (s spec) name() string {
	texts := append(slices.Clone(s.ContainerHierarchyTexts), s.LeafNodeText)
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), " ")
}

// List returns the sorted names of the cases that match a regular expression.
func (s Suite) List(ctx context.Context, focus string, args ...string) ([]string, error) {
	specs, log, err := s.execute(ctx, append([]string{"-ginkgo.dry-run", "-ginkgo.focus=" + focus}, args...))
	if err != nil {
		return nil, fmt.Errorf("list the cases: %w; see %s", err, log)
	}
	var names []string
	for _, one := range specs {
		if one.State == "passed" {
			names = append(names, one.name())
		}
	}
	slices.Sort(names)
	return slices.Compact(names), os.Remove(log)
}

// Run runs one case. It returns the reason if the case skipped itself, and an error unless it did
// that or passed. Its output is kept only with an error.
func (s Suite) Run(ctx context.Context, name string, args ...string) (skipped string, err error) {
	specs, log, err := s.execute(ctx, append([]string{"-ginkgo.v", "-ginkgo.focus=" + regexp.QuoteMeta(name) + "$"}, args...))
	skipped, failure := outcome(specs, name)
	if err := errors.Join(failure, err); err != nil {
		return "", fmt.Errorf("%w; see %s", err, log)
	}
	return skipped, os.Remove(log)
}

// outcome finds a case in a report. One that the focus missed is there as skipped, without a message.
func outcome(specs []spec, name string) (skipped string, err error) {
	at := slices.IndexFunc(specs, func(s spec) bool { return s.name() == name })
	if at < 0 {
		return "", errors.New("the case is not in the report")
	}
	switch found := specs[at]; {
	case found.State == "passed":
		return "", nil
	case found.State == "skipped" && found.Failure.Message != "":
		return found.Failure.Message, nil
	default:
		return "", fmt.Errorf("%s: %.1000s", found.State, found.Failure.Message)
	}
}

// execute returns the cases in the program's report, also when it fails, and the file with its output.
func (s Suite) execute(ctx context.Context, args []string) (specs []spec, log string, err error) {
	output, err := os.CreateTemp(s.Logs, "case-*.log")
	if err != nil {
		return nil, s.Logs, err
	}
	log = output.Name()
	report := strings.TrimSuffix(log, filepath.Ext(log)) + ".json"
	own := []string{"-ginkgo.no-color", "-ginkgo.silence-skips", "-ginkgo.timeout=30m", "-ginkgo.json-report=" + report}
	cmd := exec.CommandContext(ctx, s.Program, slices.Concat(own, s.Args, args)...)
	cmd.Env = append(os.Environ(), "KUBECACHEDIR="+filepath.Join(s.Logs, "kubectl-cache")) // the suite runs kubectl
	cmd.Stdout, cmd.Stderr = output, output
	ended := errors.Join(cmd.Run(), output.Close())
	text, err := os.ReadFile(report)
	var suites []struct{ SpecReports []spec }
	if err == nil {
		err = errors.Join(json.Unmarshal(text, &suites), os.Remove(report))
	}
	for _, one := range suites {
		specs = append(specs, slices.DeleteFunc(one.SpecReports, func(s spec) bool { return s.LeafNodeType != "It" })...)
	}
	return specs, log, errors.Join(ended, err)
}
