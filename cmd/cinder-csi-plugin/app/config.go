package app

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/klog/v2"

	"underlay/internal/smallfile"
	"underlay/internal/text"
	"underlay/pkg/config"
)

// load reads the configuration, logs warnings and notes, and returns all errors at once. Problems
// in sections of the controller manager, or with clouds that are not selected, are only logged.
// Credentials are checked only for the controller service.
func load(ctx context.Context, paths []string, credentials bool, chosen ...string) (config.Reading, error) {
	cfg, report := read(paths)
	var errs []error
	for _, problem := range report.Problems {
		switch {
		case problem.Section == "Global" && !credentials:
		case problem.IsFatal() && isUsed(problem, chosen):
			errs = append(errs, problem)
		default:
			klog.FromContext(ctx).Info("cloud.conf: "+problem.Error(), "severity", problem.Severity)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return config.Reading{}, fmt.Errorf("read the cloud configuration: %w\ncheck it with: %s", err, checkCommand(paths))
	}
	return config.Reading{Config: cfg, Problems: report.Problems}, nil
}

// checkCommand returns the command that checks the files as one configuration. `config check` takes one file.
func checkCommand(paths []string) text.Command {
	if len(paths) == 1 {
		return text.Commandf("underlay config check %s", paths[0])
	}
	join := text.Command("awk 1") // unlike cat, it ends the last line of each file
	for _, path := range paths {
		join += text.Commandf(" %s", path)
	}
	return join + " | underlay config check -"
}

// isUsed reports whether the problem is in a part of the configuration that this program uses.
func isUsed(p config.Problem, chosen []string) bool {
	switch p.Section {
	case "Global":
		return len(chosen) == 0 || slices.Contains(chosen, p.Subsection)
	case "", "Metadata", "BlockStorage":
		return true
	}
	return false
}

// read reads one file, several files as one, or none.
func read(paths []string) (*config.Config, config.Report) {
	if len(paths) == 1 {
		return config.Load(paths[0])
	}
	var all bytes.Buffer
	for _, path := range paths {
		text, err := smallfile.Read(path)
		if err != nil {
			return config.Load(path) // returns the error
		}
		all.Write(config.Decode(text))
		all.WriteString("\n")
	}
	cfg, report := config.Read(&all, strings.Join(paths, "+"), config.OSEnv())
	for _, g := range globals(cfg) {
		g.WatchFiles = append(slices.Clone(paths), g.WatchFiles...)
	}
	return cfg, report
}

// globals returns the clouds of a configuration by name; "" is [Global].
func globals(cfg *config.Config) map[string]*config.Global {
	all := map[string]*config.Global{}
	maps.Copy(all, cfg.Clouds)
	if cfg.Global.AuthURL != "" || len(cfg.Clouds) == 0 {
		all[""] = &cfg.Global
	}
	return all
}

// reload reads the credentials of a cloud again after one of their files changed.
func reload(paths []string, name string) (config.Global, error) {
	if slices.ContainsFunc(paths, smallfile.IsPipe) {
		return config.Global{}, smallfile.ErrPipeReadOnce
	}
	cfg, report := read(paths)
	report.Problems = slices.DeleteFunc(report.Problems, func(p config.Problem) bool {
		return p.Section != "" && (p.Section != "Global" || p.Subsection != name)
	})
	if err := report.Err(); err != nil {
		return config.Global{}, err
	}
	g, ok := globals(cfg)[name]
	if !ok {
		return config.Global{}, fmt.Errorf("cloud %q is no longer in the configuration", name)
	}
	return *g, nil
}
