//go:build linux

package machine

import (
	"os"
	"strconv"

	kube "underlay/sandbox/kubernetes"
)

// Systemctl stands for systemd's command on a machine that has it among its files. It knows
// "stop NAME", "start NAME" and "show NAME", which prints the ActiveState, for the machine's programs.
var Systemctl = File{Path: "/usr/bin/systemctl", Mode: 0o755, Content: []byte(`#!/bin/sh
unit=/run/$2
state() { if [ -d "/proc/$(cat "$unit.pid")" ]; then echo active; else echo inactive; fi; }
await() {
  for _ in $(seq 60); do [ "$(state)" = "$1" ] && return; sleep 1; done
  return 1
}
[ -e "$unit.pid" ] || exit 5
case $1 in
stop) : >"$unit.stopped"; kill "$(cat "$unit.pid")"; await inactive ;;
start) rm -f "$unit.stopped"; await active ;;
show) state ;;
*) exit 1 ;;
esac
`)}

// recordPID tells Systemctl of a program that has started.
func recordPID(process *kube.Process) error {
	return os.WriteFile("/run/"+process.Spec.Name+".pid", []byte(strconv.Itoa(process.PID())), 0o644)
}

// stopped reports whether Systemctl has stopped a program, which must not be started again then.
func stopped(name string) bool {
	_, err := os.Stat("/run/" + name + ".stopped")
	return err == nil
}
