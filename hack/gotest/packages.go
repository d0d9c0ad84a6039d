package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// processStart matches Go code that starts a process, directly or through a library of Kubernetes.
var processStart = regexp.MustCompile(`\bexec\.(Command|Cmd)|\bos\.StartProcess|\.(Fork)?Exec\(|"k8s\.io/(utils/exec|mount-utils)"`)

// listedPackage is a package as go list prints it.
type listedPackage struct {
	ImportPath, Dir string
	GoFiles, Deps   []string
	Module          struct{ Main bool }
}

// splitPackages returns the packages whose test programs contain code of this module that starts a process, and all
// other packages. Both keep the order of the patterns.
func splitPackages(ctx context.Context, patterns []string) (uncached, cacheable []string, err error) {
	selected, err := list(ctx, patterns)
	if err != nil {
		return nil, nil, err
	}
	all, err := list(ctx, append([]string{"-test", "-deps"}, patterns...))
	if err != nil {
		return nil, nil, err
	}
	starts := map[string]bool{}
	for _, p := range all { // each follows its dependencies
		if !p.Module.Main {
			continue
		}
		if strings.HasSuffix(p.ImportPath, ".test") {
			starts[p.ImportPath] = slices.ContainsFunc(p.Deps, func(path string) bool { return starts[path] })
		} else if starts[p.ImportPath], err = startsProcess(p); err != nil {
			return nil, nil, err
		}
	}
	for _, p := range selected {
		if starts[p.ImportPath+".test"] {
			uncached = append(uncached, p.ImportPath)
		} else {
			cacheable = append(cacheable, p.ImportPath)
		}
	}
	return uncached, cacheable, nil
}

func startsProcess(p listedPackage) (bool, error) {
	for _, name := range p.GoFiles {
		source, err := os.ReadFile(filepath.Join(p.Dir, name))
		if err != nil || processStart.Match(source) {
			return err == nil, err
		}
	}
	return false, nil
}

// list runs go list. It includes packages that do not compile, so that go test reports their errors.
func list(ctx context.Context, args []string) ([]listedPackage, error) {
	var messages bytes.Buffer
	cmd := exec.CommandContext(ctx, "go", append([]string{"list", "-e", "-json=ImportPath,Dir,GoFiles,Deps,Module"}, args...)...)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go list: %w: %s", err, &messages)
	}
	var all []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read the output of go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}
