package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// module has the declarations of one source tree.
type module struct {
	packages     map[string]*types.Package // by import path
	dependencies types.Importer
	positions    *token.FileSet
}

// listed is a package as go list prints it.
type listed struct {
	ImportPath, Dir, Export string
	GoFiles                 []string
}

// load reads pkg and sandbox of a source tree, with all that they import.
//
// The module's own packages are read from source without function bodies, which takes far less time than
// compiling them. Dependencies come from the build cache, through the standard library's importer:
// unlike that of golang.org/x/tools, it knows the export format of whichever Go runs this command.
func load(ctx context.Context, tree string) (*module, error) {
	all, err := list(ctx, tree, "-json=ImportPath,Dir,GoFiles", "-deps", "./pkg/...", "./sandbox/...")
	if err != nil {
		return nil, err
	}
	var own []listed // each after its imports
	var foreign []string
	for _, p := range all {
		if strings.HasPrefix(p.ImportPath, "underlay/") {
			own = append(own, p)
		} else {
			foreign = append(foreign, p.ImportPath)
		}
	}
	lookup, err := exportData(ctx, tree, foreign)
	if err != nil {
		return nil, err
	}
	m := &module{packages: map[string]*types.Package{}, positions: token.NewFileSet()}
	m.dependencies = importer.ForCompiler(m.positions, "gc", lookup)
	for _, p := range own {
		if err := m.add(p); err != nil {
			return nil, err
		}
	}
	return m, nil
}

// add type-checks a package whose imports have been added.
func (m *module) add(p listed) error {
	var files []*ast.File
	for _, name := range p.GoFiles {
		file, err := parser.ParseFile(m.positions, filepath.Join(p.Dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, file)
	}
	config := types.Config{Importer: m, IgnoreFuncBodies: true}
	checked, err := config.Check(p.ImportPath, m.positions, files, nil)
	if err != nil {
		return err
	}
	m.packages[p.ImportPath] = checked
	return nil
}

// Import implements types.Importer.
func (m *module) Import(path string) (*types.Package, error) {
	if own, found := m.packages[path]; found {
		return own, nil
	}
	return m.dependencies.Import(path)
}

// exportData finds packages in the build cache, and compiles those that are not there.
func exportData(ctx context.Context, tree string, paths []string) (importer.Lookup, error) {
	compiled, err := list(ctx, tree, append([]string{"-json=ImportPath,Export", "-export"}, paths...)...)
	if err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, p := range compiled {
		files[p.ImportPath] = p.Export
	}
	return func(path string) (io.ReadCloser, error) { return os.Open(files[path]) }, nil
}

func list(ctx context.Context, tree string, args ...string) ([]listed, error) {
	out, err := output(ctx, tree, "go", append([]string{"list"}, args...)...)
	if err != nil {
		return nil, err
	}
	var all []listed
	decoder := json.NewDecoder(bytes.NewReader(out))
	for decoder.More() {
		var p listed
		if err := decoder.Decode(&p); err != nil {
			return nil, fmt.Errorf("read go list: %w", err)
		}
		all = append(all, p)
	}
	return all, nil
}
