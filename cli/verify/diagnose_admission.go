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
	verifyCommand     text.Command = "underlay verify"
	otherNamespaceFix text.Command = "# or use a namespace that allows the probes: --namespace NAME"
	// maxSelectedNodes is the largest number of nodes that a suggested --selector names.
	maxSelectedNodes = 12
)

// refusalCause returns the finding for an object that the API server has refused to create. object is its name in the
// text, such as "the probes". The finding names the policy, quota or permission at fault, and suggests flags with which
// the object would be admitted.
func (d *diagnosis) refusalCause(refused *refusal, object string) Finding {
	switch refused.source {
	case byQuota, byLimitRange:
		return d.quotaOrLimitRangeCause(refused, object)
	case byRights:
		return Finding{Reason: RefusedByRights, Cause: "These credentials may not create " + object + ".",
			Fix: []text.Command{"# use a kubeconfig with that permission,", otherNamespaceFix}}
	case byPodSecurity:
		return Finding{Reason: RefusedByPolicy,
			Cause: fmt.Sprintf("Pod Security (%s) refuses %s. They meet the level restricted, so a mutating webhook or --overrides has changed them.", refused.name, object),
			Fix:   []text.Command{"# keep the webhook away from them; for Istio: --label sidecar.istio.io/inject=false", otherNamespaceFix}}
	case byPolicy:
		return Finding{Reason: RefusedByPolicy, Cause: fmt.Sprintf("ValidatingAdmissionPolicy %s refuses %s.", refused.name, object),
			Fix: append(d.policyFix(refused.message), otherNamespaceFix, text.Commandf("kubectl get validatingadmissionpolicy %s -o yaml", refused.name))}
	case byWebhook:
		return Finding{Reason: RefusedByPolicy, Cause: fmt.Sprintf("The admission webhook %s refuses %s.", refused.name, object),
			Fix: append(d.policyFix(refused.message), otherNamespaceFix)}
	default:
		return Finding{Reason: RefusedByPolicy, Cause: "The API server's admission refuses " + object + ".",
			Fix: append(d.policyFix(refused.message), otherNamespaceFix)}
	}
}

// A policy's message is free text. These patterns look for words in it that show which flag of underlay verify could
// satisfy the policy.
var (
	asksForResources   = regexp.MustCompile(`(?i)\b(limits?|requests|resources|cpu|memory)\b`)
	asksForTolerations = regexp.MustCompile(`(?i)tolerat`)
	flagHints          = []struct {
		words *regexp.Regexp
		hint  text.Command
	}{
		{regexp.MustCompile(`(?i)label`), "# add the label that it asks for: --label KEY=VALUE"},
		{regexp.MustCompile(`(?i)annotation`), "# add the annotation that it asks for: --annotation KEY=VALUE"},
		{regexp.MustCompile(`(?i)image|registr`), "# use a copy of the image that the policy allows: --image IMAGE"},
	}
)

// suggestedResources are suggested for a policy that requires requests and limits, but no particular values.
var suggestedResources = v1.ResourceRequirements{
	Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("10m"), v1.ResourceMemory: resource.MustParse("32Mi")},
	Limits:   v1.ResourceList{v1.ResourceCPU: resource.MustParse("500m"), v1.ResourceMemory: resource.MustParse("128Mi")},
}

// policyFix returns the fix that a policy's message suggests. It is a command if the values of the flags are known, and
// otherwise a comment that names the flags.
func (d *diagnosis) policyFix(message string) (fix []text.Command) {
	var flags text.Command
	if asksForResources.MatchString(message) {
		flags = d.options.resourceFlags(suggestedResources)
	}
	if asksForTolerations.MatchString(message) && len(d.options.Overrides) == 0 {
		flags += text.Commandf(" --overrides %s", `{"spec":{"tolerations":null}}`)
	}
	if flags != "" {
		fix = append(fix, verifyCommand+flags)
	}
	for _, asked := range flagHints {
		if asked.words.MatchString(message) {
			fix = append(fix, asked.hint)
		}
	}
	if len(fix) == 0 {
		return []text.Command{"# change the probes as it asks: --label, --annotation, --requests, --limits,", "# or --overrides for any other field of their pods"}
	}
	return fix
}

// quotaOrLimitRangeCause returns the finding for an object that a ResourceQuota or a LimitRange has refused. Its fix
// satisfies all quotas and LimitRanges of the namespace, not only the one that refused first.
func (d *diagnosis) quotaOrLimitRangeCause(refused *refusal, object string) Finding {
	names := refused.name
	if refused.source == byLimitRange {
		names = Names(lists.Map(d.limits.limitRanges, func(r v1.LimitRange) string { return r.Name }))
	}
	who := string(refused.source) + " " + names
	if names == "" {
		who = "A " + string(refused.source)
	}
	f := Finding{Reason: RefusedByQuota, Cause: who + " refuses " + object + "."}

	if object == objectProbes {
		f.Fix = d.fixToFitProbesInLimits(refused)
	}
	if len(f.Fix) == 0 {
		f.Fix = []text.Command{text.Commandf("# ask for a higher %s,", string(refused.source))}
	}
	f.Fix = append(f.Fix, otherNamespaceFix)
	if d.scope.shared() {
		f.Fix = append(f.Fix, text.Commandf("kubectl -n %s describe resourcequota,limitrange", d.scope.namespace))
	}
	return f
}

// fixToFitProbesInLimits returns an underlay verify command whose probe pods fit the namespace's quotas and
// LimitRanges, and which covers as many nodes as possible. It returns nil if no flags would help.
func (d *diagnosis) fixToFitProbesInLimits(refused *refusal) []text.Command {
	// A quota with scopes applies only to some pods. Count it only if it has refused the probes, which proves that it
	// applies to them.
	applying := namespaceLimits{limitRanges: d.limits.limitRanges, quotas: lists.Filter(d.limits.quotas, func(q v1.ResourceQuota) bool {
		return q.Name == refused.name || len(q.Spec.Scopes) == 0 && q.Spec.ScopeSelector == nil
	})}
	if len(applying.limitRanges)+len(applying.quotas) == 0 { // the quotas and LimitRanges could not be read
		return d.policyFix(refused.message)
	}
	ready := lists.Filter(d.nodes, (*node).ready)
	if desired, fits := applying.fit(d.options.podCountFor(len(ready))); fits {
		if flags := d.options.resourceFlags(desired); flags != "" {
			return []text.Command{verifyCommand + flags}
		}
		return nil
	}
	hosts := lists.Filter(lists.Map(ready, func(n *node) string { return n.Labels[v1.LabelHostname] }), func(host string) bool { return host != "" })
	for count := min(len(hosts), len(ready)-1, maxSelectedNodes); count > 0; count-- {
		if desired, fits := applying.fit(d.options.podCountFor(count)); fits {
			selector := v1.LabelHostname + " in (" + strings.Join(hosts[:count], ",") + ")"
			return []text.Command{
				"# there is room for the probes of " + text.Command(step.Count(count, "node")) + " at a time:",
				verifyCommand + d.options.resourceFlags(desired) + text.Commandf(" --selector %s", selector),
			}
		}
	}
	return nil
}

// podCountFor returns how many pods a run on a number of nodes creates if nothing fails. It leaves out the host
// senders, which start after the other senders have ended, and which a run can do without.
func (o *Options) podCountFor(nodes int) int64 {
	if o.Volume {
		nodes++ // the volume check adds two pods, a writer and a reader, as one more node would
	}
	if o.SnapshotClass != "" {
		return 2*int64(nodes) + 3 // the snapshot check adds three pods: roleFiller, roleChanger and roleComparer
	}
	return 2 * int64(nodes)
}
