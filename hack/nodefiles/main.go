// Command nodefiles writes manifests/node with the code of `underlay node-config`: the files that the Butane files
// include, and an Ignition and a cloud-init configuration for each Butane file.
// With -check it writes nothing and fails when one is out of date.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"underlay/cli/commands/nodeconfig"
)

const templates = "cli/commands/nodeconfig/files"

func main() {
	check := flag.Bool("check", false, "Write nothing; fail when a file is out of date.")
	flag.Parse()
	if err := errors.Join(copyStaticPod(".", *check), run("manifests", *check)); err != nil {
		fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// run handles every Butane file of the folder node below dir, which is Butane's
// --files-dir.
func run(dir string, check bool) error {
	sources, err := filepath.Glob(filepath.Join(dir, "node", "*.bu"))
	if err != nil {
		return err
	}
	if len(sources) == 0 {
		return errors.New("no Butane file in " + filepath.Join(dir, "node"))
	}
	if err := putIncluded(filepath.Join(dir, "node"), check); err != nil {
		return err
	}
	for _, source := range sources {
		node, err := read(source, dir)
		if err != nil {
			return fmt.Errorf("read %s: %w", source, err)
		}
		ignition, err := node.Ignition()
		if err != nil {
			return fmt.Errorf("write Ignition of %s: %w", source, err)
		}
		cloudInit, err := node.CloudInit("make generate from " + filepath.Base(source))
		if err != nil {
			return fmt.Errorf("write cloud-init of %s: %w", source, err)
		}
		base := strings.TrimSuffix(source, ".bu")
		if err := errors.Join(put(base+".ign", ignition, check), put(base+".cloud-config", cloudInit, check)); err != nil {
			return err
		}
	}
	return nil
}

// putIncluded writes the files that the Butane files include. It keeps a file that differs: in a user's clone that file
// has the user's ranges, which must still reach the user data.
func putIncluded(dir string, check bool) error {
	included, err := nodeconfig.Manifests()
	if err != nil {
		return err
	}
	for name, desired := range included {
		path := filepath.Join(dir, name)
		actual, err := os.ReadFile(path)
		differs := err == nil && string(actual) != desired
		switch {
		case differs && check:
			return fmt.Errorf("%s differs from its template in %s: delete it, and run make generate", path, templates)
		case differs:
			fmt.Fprintf(os.Stderr, "Kept %s, which differs from its template. underlay node-config needs no edits.\n", path)
		default:
			if err := put(path, []byte(desired), check); err != nil {
				return err
			}
		}
	}
	return nil
}

// copyStaticPod puts the static pod where the tool can embed it.
func copyStaticPod(root string, check bool) error {
	pod, err := os.ReadFile(filepath.Join(root, "manifests/static-pod/openstack-cloud-controller-manager.yaml"))
	if err != nil {
		return err
	}
	return put(filepath.Join(root, templates, "static-pod.yaml"), pod, check)
}

func put(name string, content []byte, check bool) error {
	if !check {
		return os.WriteFile(name, content, 0o644)
	}
	actual, err := os.ReadFile(name)
	if err != nil {
		return err
	}
	if !bytes.Equal(actual, content) {
		return fmt.Errorf("%s is out of date: run make generate", name)
	}
	return nil
}
