//go:build linux

package servers_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// maxEmulatorCrashes is how many servers a test restarts before it fails.
const maxEmulatorCrashes = 3

var (
	// Without KVM, QEMU occasionally fails this assertion while the firmware of a guest with two processors starts.
	emulatorCrash = regexp.MustCompile(`iotlb_to_section: Assertion .*\n.*shutting down, reason=crashed\n$`)
	domainUUID    = regexp.MustCompile(`(?m)^-uuid (\S+)`)
)

// crashedServer returns the ID of the server if libvirt's log of its domain ends with emulatorCrash, or else "".
func crashedServer(log string) string {
	id := domainUUID.FindStringSubmatch(log)
	if id == nil || !emulatorCrash.MatchString(log) {
		return ""
	}
	return id[1]
}

// restartCrashedServers reboots each server whose emulator has crashed, until the test ends.
func (l *lab) restartCrashedServers() {
	logs := filepath.Join(os.Getenv("UNDERLAY_OPENSTACK_ROOT"), "srv/underlay/log/libvirt/qemu/*.log")
	restarts := 0
	restart := func(ctx context.Context) (done bool, _ error) {
		files, err := filepath.Glob(logs)
		for _, file := range files {
			log, _ := os.ReadFile(file) // read again at the next poll
			id := crashedServer(string(log))
			// Nova refuses the reboot while it still creates or reboots the server.
			if id != "" && l.rebootServer(ctx, id) == nil {
				l.log("QEMU has crashed; rebooted the server " + id)
				restarts++
			}
		}
		return restarts > maxEmulatorCrashes, err
	}
	var watching sync.WaitGroup
	watching.Go(func() {
		if err := wait.PollUntilContextCancel(l.t.Context(), 10*time.Second, false, restart); !wait.Interrupted(err) {
			l.t.Errorf("stopped restarting servers after %d crashes of QEMU (error: %v)", restarts, err)
		}
	})
	l.t.Cleanup(watching.Wait)
}

func (l *lab) rebootServer(ctx context.Context, id string) error {
	reboot := map[string]map[string]string{"reboot": {"type": "HARD"}}
	return l.cloud.Do(ctx, http.MethodPost, "compute", "/servers/"+id+"/action", reboot, nil)
}

func TestCrashedServer(t *testing.T) {
	const (
		start     = "2027-01-01 21:40:56.653+0000: starting up libvirt\n-uuid d240054f \\\n-msg timestamp=on\n"
		assertion = "qemu-system-x86_64: system/physmem.c:2671: iotlb_to_section: Assertion `section_index < d->map.sections_nb' failed.\n"
		crashed   = "2027-01-01 21:41:15.676+0000: shutting down, reason=crashed\n"
	)
	for name, test := range map[string]struct{ log, want string }{
		"running":       {start, ""},
		"crashed":       {start + assertion + crashed, "d240054f"},
		"started again": {start + assertion + crashed + start, ""},
		"another crash": {start + crashed, ""},
	} {
		if got := crashedServer(test.log); got != test.want {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
