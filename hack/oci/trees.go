package oci

import (
	"debug/elf"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// trees are unpacked packages, possibly of another architecture: folders that each stand for "/".
type trees []string

// libraryFolders are where the loaders of Linux look, as patterns.
var libraryFolders = []string{"/lib/*-linux-*", "/usr/lib/*-linux-*", "/lib64", "/usr/lib64", "/lib", "/usr/lib", "/usr/local/lib"}

// find returns the path on this machine of a file of the packages.
func (t trees) find(name string) (source string, found bool) {
	for _, tree := range t {
		if source, err := resolveLinks(tree, name); err == nil {
			return source, true
		}
	}
	return "", false
}

// resolveLinks returns the path of a file after following its links inside of the tree.
func resolveLinks(tree, name string) (string, error) {
	for range 40 { // as many as Linux follows
		source := filepath.Join(tree, filepath.Join("/", name))
		info, err := os.Lstat(source)
		if err != nil || info.Mode().Type() != os.ModeSymlink {
			return source, err
		}
		target, err := os.Readlink(source)
		if err != nil {
			return "", err
		}
		if !filepath.IsAbs(target) {
			target = filepath.Join(filepath.Dir(name), target)
		}
		name = target
	}
	return "", fmt.Errorf("follow %s in %s: too many links", name, tree)
}

func (t trees) program(name string) (source string, found bool) {
	for _, folder := range []string{"/usr/sbin", "/usr/bin", "/sbin", "/bin"} {
		source, found := t.find(filepath.Join(folder, name))
		if info, err := os.Stat(source); found && err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0 {
			return source, true
		}
	}
	return "", false
}

// addLibraries adds what a program or library loads, the loader included, at the
// paths where the loader finds it. A static program and a script load nothing.
func (t trees) addLibraries(files map[string]File, source string) error {
	program, err := elf.Open(source)
	var script *elf.FormatError
	switch {
	case errors.As(err, &script):
		return nil
	case err != nil:
		return err
	}
	defer func() { _ = program.Close() }()
	names, err := dependencies(program)
	if err != nil {
		return fmt.Errorf("read the libraries of %s: %w", source, err)
	}
	for _, name := range names {
		where, library, err := t.library(name, program)
		if err != nil {
			return fmt.Errorf("%w, for %s", err, source)
		}
		if _, known := files[where]; known {
			continue
		}
		files[where] = File{Path: where, Source: library, Mode: 0o755}
		if err := t.addLibraries(files, library); err != nil {
			return err
		}
	}
	return nil
}

// dependencies are the names of a program's libraries, and the path of its loader.
func dependencies(program *elf.File) ([]string, error) {
	names, err := program.ImportedLibraries()
	if err != nil {
		return nil, err
	}
	for _, part := range program.Progs {
		if part.Type == elf.PT_INTERP {
			loader := make([]byte, part.Filesz)
			if _, err := part.ReadAt(loader, 0); err != nil {
				return nil, err
			}
			names = append(names, strings.TrimRight(string(loader), "\x00"))
		}
	}
	return names, nil
}

// library finds a library for a program: its path in the image, and its content.
func (t trees) library(name string, program *elf.File) (where, source string, err error) {
	if filepath.IsAbs(name) { // the loader; packages may rely on /lib64 being a link into /usr
		for _, where := range []string{name, "/usr" + name} {
			if source, found := t.find(where); found {
				return name, source, nil
			}
		}
	}
	own, _ := program.DynString(elf.DT_RUNPATH) // most have none
	for _, folder := range append(own, libraryFolders...) {
		for _, tree := range t {
			matches, _ := filepath.Glob(filepath.Join(tree, folder, name)) // the patterns are well-formed
			for _, match := range matches {
				where := filepath.Join("/", strings.TrimPrefix(match, tree))
				if source, err := resolveLinks(tree, where); err == nil {
					return where, source, nil
				}
			}
		}
	}
	return "", "", fmt.Errorf("library %s not found", name)
}
