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

// admissionSource is the part of the API server that has refused an object: an admission plugin, a webhook or RBAC.
type admissionSource string

const (
	byQuota       admissionSource = "ResourceQuota"
	byLimitRange  admissionSource = "LimitRange"
	byPodSecurity admissionSource = "Pod Security"
	byPolicy      admissionSource = "ValidatingAdmissionPolicy"
	byWebhook     admissionSource = "admission webhook"
	byRights      admissionSource = "RBAC"
	// byOther is an admission plugin whose message is not known.
	byOther admissionSource = "admission"
)

// refusal describes why the API server has refused to create an object.
type refusal struct {
	source admissionSource
	// name is the name of the quota, the policy, the webhook or the Pod Security level. It is "" if the API server's
	// message has none.
	name string
	// message is the explanation that the source gave.
	message string
}

// describeSource returns the kind and the name of the refusal's source, for messages.
func (r *refusal) describeSource() string { return strings.TrimSpace(string(r.source) + " " + r.name) }

// refusalPatterns match the error message of each source. The API has no structured field for this, so the patterns are
// taken from the plugins' code: resourcequota, policy/validating and webhook/errors in
// k8s.io/apiserver/pkg/admission/plugin, limitranger in kubernetes/plugin/pkg/admission, and
// k8s.io/pod-security-admission.
var refusalPatterns = []struct {
	source admissionSource
	// pattern has two groups, which capture the values for refusal.name and refusal.message.
	pattern *regexp.Regexp
}{
	{byWebhook, regexp.MustCompile(`(?s)admission webhook "([^"]*)" denied the request:? ?(.*)`)},
	{byPolicy, regexp.MustCompile(`(?s)ValidatingAdmissionPolicy '([^']*)'(?: with binding '[^']*')? denied request: (.*)`)},
	{byPodSecurity, regexp.MustCompile(`(?s)violates PodSecurity "([^"]*)": (.*)`)},
	{byQuota, regexp.MustCompile(`(?s)(?:exceeded|failed|status unknown for) quota: ([^\s,:]+)[,:] (.*)`)},
	{byLimitRange, regexp.MustCompile(`(?s)is forbidden: \[?()(.*(?:usage|request ratio) per (?:Container|Pod|PersistentVolumeClaim) is .*?)\]?$`)},
	// A LimitRange can add a default limit that is below the pod's request. The API server's validation then rejects the
	// pod with this message.
	{byLimitRange, regexp.MustCompile(`(?s)is invalid: \[?()(.*resources\.requests.* must be less than or equal to .*?)\]?$`)},
	{byRights, regexp.MustCompile(`(?s)is forbidden: ()(User .* cannot create .*)`)},
}

// refusalOf returns the refusal that the error of a create request describes, or nil if the error is of another kind.
func refusalOf(err error) *refusal {
	status, isStatus := errors.AsType[*apierrors.StatusError](err)
	if !isStatus {
		return nil
	}
	message := status.ErrStatus.Message
	for _, known := range refusalPatterns {
		if found := known.pattern.FindStringSubmatch(message); found != nil {
			return &refusal{source: known.source, name: found[1], message: found[2]}
		}
	}
	if _, reason, cut := strings.Cut(message, "is forbidden: "); cut && apierrors.IsForbidden(err) {
		return &refusal{source: byOther, message: reason}
	}
	return nil
}

// quotaIsFull reports whether the error means that a quota is exceeded, so that the request may succeed once other pods
// have ended.
func quotaIsFull(err error) bool {
	return apierrors.IsForbidden(err) && strings.Contains(err.Error(), "exceeded quota: ")
}

// isTransientQuotaError reports whether a quota has refused an object only temporarily. That happens when the quota is so
// new that it has no status yet, or when another API server has updated the quota at the same moment.
func isTransientQuotaError(err error) bool {
	return apierrors.IsConflict(err) || apierrors.IsForbidden(err) && strings.Contains(err.Error(), "status unknown for quota: ")
}

// createWithRetry creates an object, and retries for a few seconds after transient quota errors.
func createWithRetry[T any](ctx context.Context, call func(context.Context, T, metav1.CreateOptions) (T, error), object T) (T, error) {
	const attempts = 6
	for attempt := 1; ; attempt++ {
		created, err := call(ctx, object, metav1.CreateOptions{})
		if attempt == attempts || !isTransientQuotaError(err) {
			return created, err
		}
		sleep(ctx, time.Second)
	}
}

// adviceForRootObject returns the advice to append to err if the API server has refused to create the run's namespace
// or ServiceAccount. It returns "" for any other error.
func adviceForRootObject(err error) string {
	switch refused := refusalOf(err); {
	case refused == nil:
		return ""
	case refused.source == byPolicy, refused.source == byWebhook:
		return "\nAdd what the policy asks for with --label KEY=VALUE or --annotation KEY=VALUE, or use a namespace that allows the probes with --namespace NAME."
	}
	return "\nUse a namespace that allows the probes with --namespace NAME."
}
