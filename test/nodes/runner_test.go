//go:build linux

package nodes

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sync/errgroup"

	"underlay/internal/testing/skip"
	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/coredns"
	"underlay/test/internal/flannel"
	"underlay/test/internal/kuberouter"
	"underlay/test/internal/lab"
	"underlay/test/internal/machine"
	"underlay/test/internal/project"
	"underlay/test/internal/traefik"
)

// atOnce is how many tests run at a time on the simulator: they mostly wait. On a real cloud they
// run one by one, since a single lab's polls keep Neutron busy.
const atOnce = 3

// runChosen builds once what the tests need, and runs each test in an enclosure of its own.
func runChosen(ctx context.Context) (err error) {
	tests, err := listChosen(ctx)
	if err != nil {
		return err
	}
	before, err := hostState()
	if err != nil {
		return err
	}
	store, err := lab.OpenEnclosure(fmt.Sprintf("-test-%d", os.Getpid()))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeClean(store), unchanged(before)) }()
	options, err := build(ctx, store.Dir)
	if err != nil {
		return err
	}

	limit := min(atOnce, len(tests))
	if os.Getenv("UNDERLAY_OPENSTACK") != "" && !skip.Meant("openstack") {
		limit = 1
	}
	var group errgroup.Group
	var printing sync.Mutex
	group.SetLimit(limit)
	problems := make([]error, len(tests))
	for i, test := range slices.Backward(tests) { // TestVolumes, the longest, comes first
		group.Go(func() error {
			if limit == 1 {
				problems[i] = runEnclosed(ctx, options, i, test, os.Stdout)
				return nil
			}
			var output bytes.Buffer
			problems[i] = runEnclosed(ctx, options, i, test, &output)
			printing.Lock()
			defer printing.Unlock()
			_, err := output.WriteTo(os.Stdout)
			return err
		})
	}
	err = group.Wait()
	return errors.Join(err, errors.Join(problems...))
}

// listChosen returns the tests that -run and -skip leave in.
func listChosen(ctx context.Context) ([]string, error) {
	out, err := exec.CommandContext(ctx, "/proc/self/exe", "-test.list=.").Output()
	if err != nil {
		return nil, fmt.Errorf("list the tests: %w", err)
	}
	return slices.DeleteFunc(strings.Fields(string(out)), func(test string) bool { return !chosen(test) }), nil
}

// build makes the programs and images of the chosen tests in dir.
func build(ctx context.Context, dir string) (lab.Options, error) {
	options, err := lab.Build(ctx, dir, "../..", kube.LogProgress(os.Stderr))
	say := func(what string) { fmt.Fprintln(os.Stderr, what) }
	if err == nil && onFlannel() {
		err = flannel.BuildImage(ctx, dir, say)
	}
	if err == nil && withPolicies() {
		err = kuberouter.BuildImage(ctx, dir, say)
	}
	if err == nil && chosen("TestDNS_L3Agent") {
		err = coredns.BuildImage(ctx, dir, say)
	}
	if err == nil && onCilium() {
		err = buildCilium(ctx, dir, say)
	}
	if err == nil && withTraefik() {
		err = traefik.BuildImage(ctx, dir)
	}
	if err == nil && chosen("TestRelease_OnNodes") {
		err = buildRelease(ctx, options)
	}
	if err == nil && onVolumes() {
		err = lab.BuildDriver(ctx, &options, say)
	}
	if err == nil && withReleasedDriver() {
		err = lab.BuildReleasedDriver(ctx, options)
	}
	if err == nil && withTool() {
		err = lab.BuildTool(ctx, options)
	}
	return options, err
}

// runEnclosed runs one test. n tells its enclosure from the others.
func runEnclosed(ctx context.Context, options lab.Options, n int, test string, output io.Writer) (err error) {
	enclosure, err := lab.OpenEnclosure(fmt.Sprintf("-test-%d-%d", os.Getpid(), n))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, closeClean(enclosure)) }()
	if err := linkFiles(options.Dir, enclosure.Dir); err != nil {
		return err
	}
	options.Dir, enclosure.Output = enclosure.Dir, output
	if err := options.OpenRealCloud(ctx); err != nil {
		return err
	}
	if options.Account != nil {
		name, release, err := project.Take(ctx)
		if err != nil {
			return err
		}
		defer release()
		options.Account.Project = name
	}
	message, err := json.Marshal(options)
	if err != nil {
		return err
	}
	run := "-test.run=^" + test + "$"
	if _, steps, ok := strings.Cut(flag.Lookup("test.run").Value.String(), "/"); ok {
		run += "/" + steps
	}
	if err := enclosure.Run(ctx, string(message), slices.Concat(os.Args[1:], []string{run}), nil); err != nil {
		return fmt.Errorf("%s: %w", test, err)
	}
	return nil
}

// linkFiles links the files of one folder into another, but for those that are there already.
func linkFiles(from, to string) error {
	entries, err := os.ReadDir(from)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !entry.Type().IsRegular() {
			continue
		}
		if err := os.Link(filepath.Join(from, entry.Name()), filepath.Join(to, entry.Name())); err != nil && !os.IsExist(err) {
			return err
		}
	}
	return nil
}

// hostState is what a test that leaks would change on this computer.
func hostState() (map[string]string, error) {
	state := map[string]string{}
	for name := range machine.KernelTunables {
		content, err := os.ReadFile("/proc/sys/" + name)
		if err != nil && !os.IsNotExist(err) {
			return nil, err
		}
		state[name] = strings.TrimSpace(string(content))
	}
	for _, what := range []string{"link", "route"} {
		out, err := exec.Command("ip", what).Output()
		if err != nil {
			return nil, fmt.Errorf("list ip %s: %w", what, err)
		}
		state["ip "+what] = string(out)
	}
	var err error
	state["the BPF programs of the root control group"], err = rootCgroupPrograms()
	return state, err
}

// rootCgroupPrograms lists the BPF programs that apply to every socket. Only Cilium attaches any.
func rootCgroupPrograms() (string, error) {
	if !onCilium() {
		return "", nil
	}
	root, err := machine.UnifiedGroup("/")
	if err != nil {
		return "", err
	}
	out, err := exec.Command("bpftool", "cgroup", "show", root).Output()
	if err != nil {
		return "", fmt.Errorf("list the BPF programs of %s: %w", root, err)
	}
	return string(out), nil
}

func unchanged(before map[string]string) error {
	after, err := hostState()
	if err != nil {
		return err
	}
	var problems []error
	for name, value := range before {
		if after[name] != value {
			problems = append(problems, fmt.Errorf("the tests changed %s of this computer from %q to %q", name, value, after[name]))
		}
	}
	return errors.Join(problems...)
}

// closeClean closes an enclosure and names what is left of it.
func closeClean(enclosure *lab.Enclosure) error {
	problems := []error{enclosure.Close()}
	left, err := enclosure.Exists()
	for _, what := range left {
		problems = append(problems, fmt.Errorf("the tests left %s", what))
	}
	return errors.Join(append(problems, err)...)
}
