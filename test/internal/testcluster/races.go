package testcluster

import (
	"slices"
	"strings"
)

// Races finds the reports of the race detector in a log, but for three within Kubernetes' libraries
// (v0.37.4), in which nothing of ours has a part:
//
//   - The service controller writes the cached state of a Service while its node sync reads it
//     (k8s.io/cloud-provider, controllers/service/controller.go:339).
//   - The HTTPS server completes its tls.Config after it has started the goroutine that copies it
//     (k8s.io/apiserver, pkg/server/secure_serving.go:146).
//   - From -v=9 on, client-go logs the times of a connection that may still be dialing for a request that has
//     ended (k8s.io/client-go, transport/round_trippers.go:572).
func Races(log string) []string {
	const rule = "=================="
	var found []string
	for report := range strings.SplitSeq(log, rule) {
		if !strings.Contains(report, "WARNING: DATA RACE") {
			continue
		}
		if stacks := accesses(report); !inServiceCache(stacks) && !inServingConfig(stacks) && !inRequestTiming(stacks) {
			found = append(found, strings.TrimSpace(report))
		}
	}
	return found
}

// accesses returns the functions on the stack of each access in a report, innermost first.
func accesses(report string) [][]string {
	var stacks [][]string
	within := false
	for line := range strings.Lines(report) {
		switch line = strings.TrimSpace(line); {
		case strings.HasPrefix(line, "Read at"), strings.HasPrefix(line, "Write at"), strings.HasPrefix(line, "Previous"):
			stacks, within = append(stacks, nil), true
		case line == "":
			within = false
		case within && strings.HasSuffix(line, "()"):
			stacks[len(stacks)-1] = append(stacks[len(stacks)-1], line)
		}
	}
	return stacks
}

func inServiceCache(stacks [][]string) bool {
	const controller = "k8s.io/cloud-provider/controllers/service.(*"
	theirs := func(stack []string) bool { return len(stack) > 0 && strings.HasPrefix(stack[0], controller) }
	return len(stacks) == 2 && theirs(stacks[0]) && theirs(stacks[1]) &&
		slices.Contains(slices.Concat(stacks...), controller+"Controller).processServiceCreateOrUpdate()")
}

func inServingConfig(stacks [][]string) bool {
	return slices.ContainsFunc(stacks, func(stack []string) bool {
		return len(stack) > 1 && stack[0] == "crypto/tls.(*Config).Clone()" &&
			strings.HasPrefix(stack[1], "k8s.io/apiserver/pkg/server/dynamiccertificates.")
	})
}

func inRequestTiming(stacks [][]string) bool {
	const roundTrip = "k8s.io/client-go/transport.(*debuggingRoundTripper).RoundTrip"
	theirs := func(stack []string) bool { return len(stack) > 0 && strings.HasPrefix(stack[0], roundTrip) }
	return len(stacks) == 2 && theirs(stacks[0]) && theirs(stacks[1])
}
