package verify

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// gate is what has refused an object.
type gate string

const (
	byQuota       gate = "ResourceQuota"
	byLimitRange  gate = "LimitRange"
	byPodSecurity gate = "Pod Security"
	byPolicy      gate = "ValidatingAdmissionPolicy"
	byWebhook     gate = "admission webhook"
	byRights      gate = "RBAC"
	// byOther is an admission plugin whose message is not known.
	byOther gate = "admission"
)

// refusal is the API server's answer to an object that it does not admit.
type refusal struct {
	gate gate
	// name is that of the quota, the policy, the webhook or the level of Pod Security; "" if the answer has none.
	name string
	// demand is the gate's own message.
	demand string
}

// by names the gate in a sentence.
func (r *refusal) by() string { return strings.TrimSpace(string(r.gate) + " " + r.name) }

// refusalForms are the messages of the gates. The API has no field for any of this, so the sources are the plugins:
// resourcequota, policy/validating and webhook/errors in k8s.io/apiserver/pkg/admission/plugin, limitranger in
// kubernetes/plugin/pkg/admission, and k8s.io/pod-security-admission.
var refusalForms = []struct {
	gate gate
	// form captures the name, and then the demand.
	form *regexp.Regexp
}{
	{byWebhook, regexp.MustCompile(`(?s)admission webhook "([^"]*)" denied the request:? ?(.*)`)},
	{byPolicy, regexp.MustCompile(`(?s)ValidatingAdmissionPolicy '([^']*)'(?: with binding '[^']*')? denied request: (.*)`)},
	{byPodSecurity, regexp.MustCompile(`(?s)violates PodSecurity "([^"]*)": (.*)`)},
	{byQuota, regexp.MustCompile(`(?s)(?:exceeded|failed|status unknown for) quota: ([^\s,:]+)[,:] (.*)`)},
	{byLimitRange, regexp.MustCompile(`(?s)is forbidden: \[?()(.*(?:usage|request ratio) per (?:Container|Pod|PersistentVolumeClaim) is .*?)\]?$`)},
	// Validation refuses a request above the default limit of a LimitRange.
	{byLimitRange, regexp.MustCompile(`(?s)is invalid: \[?()(.*resources\.requests.* must be less than or equal to .*?)\]?$`)},
	{byRights, regexp.MustCompile(`(?s)is forbidden: ()(User .* cannot create .*)`)},
}

// refusalOf returns the refusal in an error of a creation, or nil if the error is of another kind.
func refusalOf(err error) *refusal {
	status, isStatus := errors.AsType[*apierrors.StatusError](err)
	if !isStatus {
		return nil
	}
	message := status.ErrStatus.Message
	for _, known := range refusalForms {
		if found := known.form.FindStringSubmatch(message); found != nil {
			return &refusal{gate: known.gate, name: found[1], demand: found[2]}
		}
	}
	if _, demand, cut := strings.Cut(message, "is forbidden: "); cut && apierrors.IsForbidden(err) {
		return &refusal{gate: byOther, demand: demand}
	}
	return nil
}

// quotaIsFull reports whether a creation may succeed once other pods have ended.
func quotaIsFull(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}

// quotaIsUnsettled reports whether a quota has refused an object only for now: the quota is as new as its namespace, or
// another API server has counted an object at the same moment.
func quotaIsUnsettled(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsForbidden(err) && strings.Contains(err.Error(), "status unknown for quota: ")
}

// create creates an object, and tries again for a few seconds while a quota is unsettled.
func create[T any](ctx context.Context, call func(context.Context, T, metav1.CreateOptions) (T, error), object T) (T, error) {
	const attempts = 6
	for attempt := 1; ; attempt++ {
		created, err := call(ctx, object, metav1.CreateOptions{})
		if attempt == attempts || !quotaIsUnsettled(err) {
			return created, err
		}
		sleep(ctx, time.Second)
	}
}

// adviceForRootObject returns the advice to append to the error if the root object was refused, and "" for any other
// error.
func adviceForRootObject(err error) string {
	switch refused := refusalOf(err); {
	case refused == nil:
		return ""
	case refused.gate == byPolicy, refused.gate == byWebhook:
		return "\nAdd what the policy asks for with --label KEY=VALUE or --annotation KEY=VALUE, or use a namespace that allows the probes with --namespace NAME."
	}
	return "\nUse a namespace that allows the probes with --namespace NAME."
}
