package verify

import (
	"fmt"
	"regexp"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"underlay/internal/lists"
	"underlay/internal/step"
	"underlay/internal/text"
)

const (
	verifyCommand    text.Command = "underlay verify"
	anotherNamespace text.Command = "# or use a namespace that allows the probes: --namespace NAME"
	// maxSelected bounds the nodes that a suggested selector names.
	maxSelected = 12
)

// refusalCause names the gate that has refused an object, such as "the probes", and the flags that get through it.
func (d *diagnosis) refusalCause(refused *refusal, object string) Finding {
	switch refused.gate {
	case byQuota, byLimitRange:
		return d.allowanceCause(refused, object)
	case byRights:
		return Finding{Reason: RefusedByRights, Cause: "These credentials may not create " + object + ".",
			Fix: []text.Command{"# use a kubeconfig with that permission,", anotherNamespace}}
	case byPodSecurity:
		return Finding{Reason: RefusedByPolicy,
			Cause: fmt.Sprintf("Pod Security (%s) refuses %s. They meet the level restricted, so a mutating webhook or --overrides has changed them.", refused.name, object),
			Fix:   []text.Command{"# keep the webhook away from them; for Istio: --label sidecar.istio.io/inject=false", anotherNamespace}}
	case byPolicy:
		return Finding{Reason: RefusedByPolicy, Cause: fmt.Sprintf("ValidatingAdmissionPolicy %s refuses %s.", refused.name, object),
			Fix: append(d.meetDemand(refused.demand), anotherNamespace, text.Commandf("kubectl get validatingadmissionpolicy %s -o yaml", refused.name))}
	case byWebhook:
		return Finding{Reason: RefusedByPolicy, Cause: fmt.Sprintf("The admission webhook %s refuses %s.", refused.name, object),
			Fix: append(d.meetDemand(refused.demand), anotherNamespace)}
	default:
		return Finding{Reason: RefusedByPolicy, Cause: "The API server's admission refuses " + object + ".",
			Fix: append(d.meetDemand(refused.demand), anotherNamespace)}
	}
}

// A policy's message is free text. These are the words by which it asks for something that a flag gives.
var (
	asksForResources   = regexp.MustCompile(`(?i)\b(limits?|requests|resources|cpu|memory)\b`)
	asksForTolerations = regexp.MustCompile(`(?i)tolerat`)
	askedByFlag        = []struct {
		words *regexp.Regexp
		hint  text.Command
	}{
		{regexp.MustCompile(`(?i)label`), "# add the label that it asks for: --label KEY=VALUE"},
		{regexp.MustCompile(`(?i)annotation`), "# add the annotation that it asks for: --annotation KEY=VALUE"},
		{regexp.MustCompile(`(?i)image|registr`), "# use a copy of the image that the policy allows: --image IMAGE"},
	}
)

// modestResources satisfy a policy that wants requests and limits, whichever.
var modestResources = v1.ResourceRequirements{
	Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("10m"), v1.ResourceMemory: resource.MustParse("32Mi")},
	Limits:   v1.ResourceList{v1.ResourceCPU: resource.MustParse("500m"), v1.ResourceMemory: resource.MustParse("128Mi")},
}

// meetDemand returns the flags that a policy's message asks for: as a command where their values are known.
func (d *diagnosis) meetDemand(demand string) (fix []text.Command) {
	var flags text.Command
	if asksForResources.MatchString(demand) {
		flags = d.options.resourceFlags(modestResources)
	}
	if asksForTolerations.MatchString(demand) && len(d.options.Overrides) == 0 {
		flags += text.Commandf(" --overrides %s", `{"spec":{"tolerations":null}}`)
	}
	if flags != "" {
		fix = append(fix, verifyCommand+flags)
	}
	for _, asked := range askedByFlag {
		if asked.words.MatchString(demand) {
			fix = append(fix, asked.hint)
		}
	}
	if len(fix) == 0 {
		return []text.Command{"# change the probes as it asks: --label, --annotation, --requests, --limits,", "# or --overrides for any other field of their pods"}
	}
	return fix
}

// allowanceCause is for a quota or a LimitRange. Its fix satisfies all of them that the namespace has, not only the
// first that has refused.
func (d *diagnosis) allowanceCause(refused *refusal, object string) Finding {
	names := refused.name
	if refused.gate == byLimitRange {
		names = Names(lists.Map(d.allowance.ranges, func(r v1.LimitRange) string { return r.Name }))
	}
	who := string(refused.gate) + " " + names
	if names == "" {
		who = "A " + string(refused.gate)
	}
	f := Finding{Reason: RefusedByQuota, Cause: who + " refuses " + object + "."}

	if object == theProbes {
		f.Fix = d.fitProbes(refused)
	}
	if len(f.Fix) == 0 {
		f.Fix = []text.Command{text.Commandf("# ask for a higher %s,", string(refused.gate))}
	}
	f.Fix = append(f.Fix, anotherNamespace)
	if d.scope.shared() {
		f.Fix = append(f.Fix, text.Commandf("kubectl -n %s describe resourcequota,limitrange", d.scope.namespace))
	}
	return f
}

// fitProbes returns the command with which the probes of as many nodes as possible are admitted, or nothing.
func (d *diagnosis) fitProbes(refused *refusal) []text.Command {
	// Whether a quota with scopes applies to the probes is known only if it has refused them.
	applying := allowance{ranges: d.allowance.ranges, quotas: lists.Filter(d.allowance.quotas, func(q v1.ResourceQuota) bool {
		return q.Name == refused.name || len(q.Spec.Scopes) == 0 && q.Spec.ScopeSelector == nil
	})}
	if len(applying.ranges)+len(applying.quotas) == 0 { // they could not be read
		return d.meetDemand(refused.demand)
	}
	ready := lists.Filter(d.nodes, (*node).ready)
	if wanted, fits := applying.fit(d.options.podsFor(len(ready))); fits {
		if flags := d.options.resourceFlags(wanted); flags != "" {
			return []text.Command{verifyCommand + flags}
		}
		return nil
	}
	hosts := lists.Filter(lists.Map(ready, func(n *node) string { return n.Labels[v1.LabelHostname] }), func(host string) bool { return host != "" })
	for count := min(len(hosts), len(ready)-1, maxSelected); count > 0; count-- {
		if wanted, fits := applying.fit(d.options.podsFor(count)); fits {
			selector := v1.LabelHostname + " in (" + strings.Join(hosts[:count], ",") + ")"
			return []text.Command{
				"# there is room for the probes of " + text.Command(step.Count(count, "node")) + " at a time:",
				verifyCommand + d.options.resourceFlags(wanted) + text.Commandf(" --selector %s", selector),
			}
		}
	}
	return nil
}

// podsFor returns how many pods a run on a number of nodes creates if nothing fails.
func (o *Options) podsFor(nodes int) int64 {
	if o.Volume {
		nodes++ // a writer and a reader
	}
	if o.SnapshotClass != "" {
		return 2*int64(nodes) + 3 // a filler, a changer and a comparer
	}
	return 2 * int64(nodes)
}
