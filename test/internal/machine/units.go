//go:build linux

package machine

import (
	"context"
	"fmt"
	"os"
	"strings"
	"syscall"

	kube "underlay/sandbox/kubernetes"
)

// UnitFolder has the systemd units among a machine's files.
const UnitFolder = "/etc/systemd/system/"

// units runs the services that the drop-ins of a program name with Wants=. It knows ExecStart=, Environment= and
// RuntimeDirectory=, without quotes or variables. Each service restarts with its program, as with PartOf=.
type units struct {
	files   map[string]string // content by path
	started map[string]*kube.Process
}

func newUnits(files []File) *units {
	u := &units{files: map[string]string{}, started: map[string]*kube.Process{}}
	for _, file := range files {
		u.files[file.Path] = string(file.Content)
	}
	return u
}

func (u *units) startWantedBy(ctx context.Context, program string) error {
	for path, content := range u.files {
		if !strings.HasPrefix(path, UnitFolder+program+".service.d/") {
			continue
		}
		for _, name := range unitWords(content, "Wants") {
			if err := u.restart(ctx, name); err != nil {
				return err
			}
		}
	}
	return nil
}

func (u *units) restart(ctx context.Context, name string) error {
	if earlier := u.started[name]; earlier != nil && earlier.Running() {
		_ = syscall.Kill(-earlier.PID(), syscall.SIGKILL) // its process group; it fails only if that has ended
		<-earlier.Done()
	}
	unit := u.files[UnitFolder+name]
	command := unitWords(unit, "ExecStart")
	if len(command) == 0 {
		return fmt.Errorf("start %s: the machine has no such unit with ExecStart", name)
	}
	env := unitWords(unit, "Environment")
	for _, folder := range unitWords(unit, "RuntimeDirectory") {
		if err := os.MkdirAll("/run/"+folder, 0o700); err != nil {
			return err
		}
		env = append(env, "RUNTIME_DIRECTORY=/run/"+folder)
	}
	process, err := kube.StartProcess(ctx, kube.ProcessSpec{Name: name, Path: command[0], Args: command[1:], Env: env, LogFile: "/var/log/" + name + ".log"})
	u.started[name] = process
	return err
}

// unitWords returns the words of all lines that set a key.
func unitWords(unit, key string) []string {
	var words []string
	for line := range strings.Lines(unit) {
		if value, found := strings.CutPrefix(line, key+"="); found {
			words = append(words, strings.Fields(value)...)
		}
	}
	return words
}
