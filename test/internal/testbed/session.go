//go:build linux

package testbed

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// stopGrace is how long processes may take to end when asked to; what runs
// after that is killed. Their state is thrown away, so nothing is lost.
const stopGrace = 8 * time.Second

// killTime is how long a killed process may take: it ends only when its writes to the disk have.
const killTime = 2 * time.Minute

// record notes a started process, so that a later run of this program finds it.
// The time of its start tells it from another process that gets its id later.
func (te *Testbed) record(name string, pid int) error {
	note := fmt.Sprintf("%d %s\n", pid, stat(pid).started)
	if err := os.WriteFile(filepath.Join(te.path(runDir), name+".pid"), []byte(note), 0o644); err != nil {
		return fmt.Errorf("record process %s: %w", name, err)
	}
	return nil
}

// recorded are the ids of the noted processes, alive or not, by name; 0 when
// the process is not the one that was noted.
func (te *Testbed) recorded() map[string]int {
	files, err := filepath.Glob(filepath.Join(te.path(runDir), "*.pid"))
	if err != nil {
		return nil
	}
	all := map[string]int{}
	for _, file := range files {
		note, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		text, started, _ := strings.Cut(strings.TrimSpace(string(note)), " ")
		pid, err := strconv.Atoi(text)
		if err != nil || started == "" || stat(pid).started != started || !te.inRoot(pid) {
			pid = 0
		}
		all[strings.TrimSuffix(filepath.Base(file), ".pid")] = pid
	}
	return all
}

// IsUp reports whether a complete bring-up still runs completely.
func (te *Testbed) IsUp() bool {
	if _, err := os.Stat(te.EnvFile()); err != nil {
		return false
	}
	recorded := te.recorded()
	for _, pid := range recorded {
		if pid == 0 {
			return false
		}
	}
	return len(recorded) > 0
}

// stop ends the processes that were started here, and what they have started.
func (te *Testbed) stop() error {
	family := te.family()
	for _, signal := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		signalled, limit := map[int]bool{}, stopGrace
		if signal == syscall.SIGKILL {
			limit = killTime
		}
		for deadline := time.Now().Add(limit); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
			maps.DeleteFunc(family, func(pid int, started string) bool { return stat(pid).started != started })
			maps.Copy(family, te.family()) // RabbitMQ starts an epmd of its own when ours has ended
			for pid := range family {
				if !signalled[pid] {
					signalled[pid] = true
					_ = syscall.Kill(pid, signal) // it fails only when the process has ended
				}
			}
			if len(family) == 0 {
				return nil
			}
		}
	}
	var stuck []string
	for _, pid := range slices.Sorted(maps.Keys(family)) {
		name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", pid))
		call, _ := os.ReadFile(fmt.Sprintf("/proc/%d/wchan", pid))
		stuck = append(stuck, fmt.Sprintf("%d (%s, in the kernel's %s)", pid, bytes.TrimSpace(name), call))
	}
	return fmt.Errorf("killed processes do not end: %s", strings.Join(stuck, ", "))
}

// family are the recorded processes that run, and those in the root that
// descend from them, share a session with one or have their environment, each
// with the time of its start, which is never empty.
func (te *Testbed) family() map[int]string { return te.familyOf(te.recorded()) }

// familyOf is family for the processes with these ids, by name.
func (te *Testbed) familyOf(recorded map[string]int) map[int]string {
	family := map[int]string{}
	sessions := map[int]bool{}
	inRoot := te.processesInRoot()
	for _, pid := range recorded {
		if s, runs := inRoot[pid]; runs { // it may have ended between the two reads
			family[pid], sessions[pid] = s.started, true
		}
	}
	for grown := true; grown; {
		grown = false
		for pid, s := range inRoot {
			_, known := family[pid]
			_, child := family[s.parent]
			if !known && (child || sessions[s.session] || hasOurEnvironment(pid)) {
				family[pid], grown = s.started, true
			}
		}
	}
	return family
}

// hasOurEnvironment tells a daemon that has left its parent and its session from a process of
// somebody who looks around in the root.
func hasOurEnvironment(pid int) bool {
	environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", pid))
	return err == nil && slices.Contains(strings.Split(string(environment), "\x00"), "PYTHONPATH="+driversDir)
}

func (te *Testbed) processesInRoot() map[int]processStat {
	entries, err := os.ReadDir("/proc")
	if err != nil {
		return nil
	}
	found := map[int]processStat{}
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil || !te.inRoot(pid) {
			continue
		}
		if s := stat(pid); s.started != "" {
			found[pid] = s
		}
	}
	return found
}

// inRoot reports whether a process sees the testbed's root as its own.
func (te *Testbed) inRoot(pid int) bool {
	link, err := os.Readlink(fmt.Sprintf("/proc/%d/root", pid))
	return err == nil && link == te.root
}

type processStat struct {
	parent, session int
	started         string // clock ticks since boot
}

// stat reads /proc/PID/stat (proc_pid_stat(5)); zero when there is no such process, or it has ended.
func stat(pid int) processStat {
	content, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return processStat{}
	}
	// The name, field 2, is in parentheses and may contain anything.
	text := string(content)
	fields := strings.Fields(text[strings.LastIndexByte(text, ')')+1:])
	const first, parent, session, started = 3, 4, 6, 22
	if len(fields) <= started-first || fields[0] == "Z" {
		return processStat{}
	}
	parentID, parentErr := strconv.Atoi(fields[parent-first])
	sessionID, sessionErr := strconv.Atoi(fields[session-first])
	if parentErr != nil || sessionErr != nil {
		return processStat{}
	}
	return processStat{parent: parentID, session: sessionID, started: fields[started-first]}
}
