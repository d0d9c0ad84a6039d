// Command requirements says which tests this machine cannot run, and why. It
// prints their names as UNDERLAY_WITHOUT takes them, and the reasons to standard
// error. With CI=true it is an error if something is missing that UNDERLAY_WITHOUT does
// not name already: nothing is left out by chance. Its arguments are names of what
// comes later, and is not looked for.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"underlay/internal/testing/disk"
	"underlay/internal/testing/skip"
	"underlay/test/internal/flannel"
	"underlay/test/internal/kuberouter"
	"underlay/test/internal/lab"
)

func main() {
	now := slices.DeleteFunc(requirements, func(r requirement) bool { return slices.Contains(os.Args[1:], r.name) })
	if err := run(context.Background(), now, os.Getenv, os.Stdout, os.Stderr); err != nil {
		_, _ = fmt.Fprintln(os.Stderr, "Error:", err)
		os.Exit(1)
	}
}

// without and continuous are environment variables.
const (
	without    = skip.Variable
	continuous = "CI"
	realCloud  = "UNDERLAY_OPENSTACK"
)

// requirement is what a group of tests needs beyond Go and git.
type requirement struct {
	name  string // in UNDERLAY_WITHOUT
	tests string // what is left out
	// lacks says what is missing; nothing when the tests can run.
	lacks func(context.Context) []string
	// partly says what of the tests is left out though they can run; nil: nothing.
	partly func(context.Context) string
}

var requirements = []requirement{
	{"openstackclient", "the openstack command on the simulator (test/contract/openstackclient)", openstackClient, nil},
	{"chromium", "the live page in a browser (test/e2e/livepage)", program("chromium", "chromium", "chromium-browser", "google-chrome"), nil},
	{"cloud-init", "cloud-init's own check of the files for nodes (hack/nodefiles)", program("cloud-init", "cloud-init"), nil},
	{"openstack", "real OpenStack services (test/contract, test/openstack/scenario)", cloud, withoutServices},
	{"ovn", "real packets over Neutron with OVN (test/openstack/ovn)", ovn, nil},
	{"disks", "real block devices and filesystems (pkg/volumes/device, pkg/volumes/node, test/conformance/sanity)", func(context.Context) []string { return disk.Lacks() }, nil},
	{"nodes", "real kubelets and real packets (test/nodes)", nodes, nil},
}

// openstackClient wants the programs of the guides' commands.
func openstackClient(ctx context.Context) []string {
	return slices.Concat(program("python3-openstackclient", "openstack")(ctx), program("jq", "jq")(ctx))
}

// nodes wants what test/nodes wants.
func nodes(ctx context.Context) []string {
	return slices.Concat(lab.Lacks(ctx), flannel.Lacks(), kuberouter.Lacks(), lab.DriverLacks())
}

// ovn wants a cloud that moves packets.
func ovn(ctx context.Context) []string {
	if os.Getenv(lab.RealServers) == "" || skip.Meant("openstack") {
		return []string{"an OpenStack with OVN (as root: make test-ovn starts one for these tests)"}
	}
	return cloud(ctx)
}

// program wants one of several.
func program(debian string, names ...string) func(context.Context) []string {
	return func(context.Context) []string {
		for _, name := range names {
			if _, err := exec.LookPath(name); err == nil {
				return nil
			}
		}
		return []string{"the program " + names[0] + " (on Debian: apt-get install " + debian + ")"}
	}
}

// cloudPatience is how long Keystone may take for its first word.
const cloudPatience = 20 * time.Second

// cloud wants an OpenStack that the environment names and that is there: a shell
// remembers one for longer than it lasts.
func cloud(ctx context.Context) []string {
	address := os.Getenv(realCloud)
	if address == "" {
		return []string{realCloud + " (as root: make openstack-up starts one and says how to name it)"}
	}
	ctx, cancel := context.WithTimeout(ctx, cloudPatience)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return []string{fmt.Sprintf("an address in %s: %v", realCloud, err)}
	}
	answer, err := http.DefaultClient.Do(request)
	if err != nil {
		return []string{fmt.Sprintf("an answer from the cloud that %s names (is it down? then: unset %s): %v", realCloud, realCloud, err)}
	}
	_ = answer.Body.Close()
	return nil
}

func run(ctx context.Context, all []requirement, env func(string) string, out, messages io.Writer) error {
	var names, chance []string
	for _, name := range strings.Split(env(without), ",") {
		if name != "" {
			names = append(names, name)
		}
	}
	for _, r := range all {
		reason := without + " says so"
		if !slices.Contains(names, r.name) {
			lacks := r.lacks(ctx)
			if len(lacks) == 0 && r.partly != nil {
				if less := r.partly(ctx); less != "" {
					_, _ = fmt.Fprintf(messages, "Left out: %s\n", less)
				}
			}
			if len(lacks) == 0 {
				continue
			}
			reason = "missing: " + strings.Join(lacks, "; ")
			names, chance = append(names, r.name), append(chance, r.name)
		}
		_, _ = fmt.Fprintf(messages, "Left out: %s: %s.\n", r.tests, reason)
	}
	if env(continuous) == "true" && len(chance) > 0 {
		return errors.New("with CI=true nothing is left out by chance, and this machine cannot: " + strings.Join(chance, ", "))
	}
	_, err := fmt.Fprintln(out, strings.Join(names, ","))
	return err
}
