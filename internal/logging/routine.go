package logging

import "strings"

// routineLevel is the verbosity from which routine messages are logged.
const routineLevel = 4

// isRoutine reports whether a message only says that a node needs no change. The route controller logs these for each
// node in each period (k8s.io/cloud-provider, controllers/route/route_controller.go).
func isRoutine(message string) bool {
	message = strings.TrimSuffix(message, "\n")
	return strings.HasPrefix(message, "action for Node ") && strings.HasSuffix(message, `: "keep"`) ||
		strings.HasPrefix(message, "set node ") && strings.HasSuffix(message, " was canceled because it is already set")
}

// isRoutineLine is isRoutine for a line with klog's header. A warning or an error is never routine.
func isRoutineLine(line string) bool {
	header, message, _ := strings.Cut(line, "] ")
	return strings.HasPrefix(header, "I") && isRoutine(message)
}
