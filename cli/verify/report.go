package verify

import (
	"fmt"
	"slices"
	"strings"

	"underlay/cli/finding"
	"underlay/internal/text"
)

// The names of the checks, in the order of the report.
const (
	CheckProbes    = "probes"
	CheckPods      = "pod to pod"
	CheckSource    = "source address"
	CheckMTU       = "full MTU"
	CheckNodes     = "pod to node"
	CheckNodeToPod = "node to pod"
	CheckDNS       = "DNS"
	CheckKeystone  = "Keystone"
	CheckEgress    = "egress"
	CheckBalancer  = "load balancer"
	CheckVolume    = "volume"
	CheckSnapshot  = "snapshot"
	CheckCleanup   = "cleanup"
)

// State is the state of a check, or the result of a run.
type State string

// These are the values of State. A finished run has no check that is Waiting or Running. Incomplete applies only to a
// whole run.
const (
	Waiting State = "waiting"
	Running State = "running"
	Passed  State = "ok"
	Failed  State = "failed"
	Skipped State = "skipped"
	// Warning means that the check did not pass, but that this may be intended. It does not change the result of the run.
	Warning State = "warning"
	// Incomplete means that the run was interrupted, could start no probe, or could not remove what it had created.
	Incomplete State = "incomplete"
)

// Check is one line of the report.
type Check struct {
	Name   string `json:"name"`
	State  State  `json:"state"`
	Detail string `json:"detail"`
}

// Reason is the machine-readable identifier of a cause.
type Reason string

// These are the values of Reason. VisibleInAPI stands for every cause that `underlay explain` finds.
const (
	VisibleInAPI     Reason = "VisibleInAPI"
	ImageUnusable    Reason = "ImageUnusable"
	ProbeNotStarted  Reason = "ProbeNotStarted"
	StaleRoute       Reason = "StaleRoute"
	RouteNotApplied  Reason = "RouteNotApplied"
	RemoteGroupRule  Reason = "RemoteGroupRule"
	NoRuleForPods    Reason = "NoRuleForPods"
	NoRuleForNodes   Reason = "NoRuleForNodes"
	DroppedOnNode    Reason = "DroppedOnNode"
	DroppedOnTheWay  Reason = "DroppedOnTheWay"
	Masqueraded      Reason = "Masqueraded"
	MTUTooLarge      Reason = "MTUTooLarge"
	NoSNAT           Reason = "NoSNAT"
	NoGateway        Reason = "NoGateway"
	NameNotResolved  Reason = "NameNotResolved"
	TargetSilent     Reason = "TargetSilent"
	BalancerUnusable Reason = "BalancerUnusable"
	VolumeUnusable   Reason = "VolumeUnusable"

	// SnapshotUnusable means that a step of the snapshot check has failed. RestoredDataDiffers means that all steps
	// succeeded, but the restored data is wrong.
	SnapshotUnusable    Reason = "SnapshotUnusable"
	RestoredDataDiffers Reason = "RestoredDataDiffers"

	// These reasons mean that the API server has refused an object of the run. RefusedByQuota covers a LimitRange too.
	RefusedByQuota  Reason = "RefusedByQuota"
	RefusedByPolicy Reason = "RefusedByPolicy"
	RefusedByRights Reason = "RefusedByRights"

	NameServerIgnoresPods Reason = "NameServerIgnoresPods"

	OnLinkUnreachable   Reason = "OnLinkUnreachable"
	OnLinkRoutesMissing Reason = "OnLinkRoutesMissing"
)

// Finding is one cause of a failure, with all nodes that it affects.
type Finding struct {
	Check    string   `json:"check"`
	Reason   Reason   `json:"reason"`
	Nodes    []string `json:"nodes"`
	Evidence []string `json:"evidence"`
	Cause    string   `json:"cause"`
	// Fix has shell commands, and comments that begin with "#".
	Fix []text.Command `json:"fix"`
}

// Report is the outcome of a run.
type Report struct {
	// Result is Passed, Failed or Incomplete.
	Result    State     `json:"result"`
	Namespace string    `json:"namespace"`
	Checks    []Check   `json:"checks"`
	Findings  []Finding `json:"findings"`
	// Warnings are the causes of the checks in the state Warning.
	Warnings []Finding `json:"warnings"`
	// Notes say what was left out, and what could not be read.
	Notes []string `json:"notes"`
}

// toReportFinding converts a finding to the type that the report uses, with its nodes sorted.
func toReportFinding(f finding.Finding) Finding {
	slices.Sort(f.Affects)
	return Finding{Check: f.Check, Reason: Reason(f.Reason), Nodes: f.Affects, Evidence: f.Evidence, Cause: f.Cause, Fix: f.Fix}
}

func appendNew[T comparable](all []T, more ...T) []T {
	for _, one := range more {
		if !slices.Contains(all, one) {
			all = append(all, one)
		}
	}
	return all
}

// Names joins names for use in a sentence, and shortens a long list: "a, b, c and 4 more".
func Names(all []string) string {
	const shown = 3
	if len(all) <= shown+1 {
		return strings.Join(all, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(all[:shown], ", "), len(all)-shown)
}
