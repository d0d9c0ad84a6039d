package owner

import (
	"regexp"
	"strings"
)

// replacedSuffix ends the Service's name in the description of a floating IP that a handover has replaced.
const replacedSuffix = "(replaced)"

// Replaced returns a name that no Service can have, so that none takes a floating IP that is kept for it.
func (s Service) Replaced() Service {
	return Service{Namespace: s.Namespace, Name: s.Name + replacedSuffix}
}

// WasReplaced reports whether a floating IP is kept for a Service.Replaced.
func WasReplaced(description string) bool {
	return strings.HasSuffix(ServiceOfDescription(description), replacedSuffix)
}

// AsKept returns the description of a floating IP that was created for a Service, once it is kept. The mark stays as it
// is written. Where the longer prefix does not fit, the cluster's name is shortened.
func AsKept(description string) string {
	kept := KeptPrefix + strings.TrimPrefix(WithKeepRequest(description, false), FloatingIPPrefix)
	if shortened, ok := truncateBeforeFinalMark(kept); ok {
		return shortened
	}
	return TruncateName(kept)
}

// AsCreated is the inverse of AsKept, for ParseDescription. It does not change any other description.
func AsCreated(description string) string {
	if rest, kept := strings.CutPrefix(description, KeptPrefix); kept {
		return FloatingIPPrefix + rest
	}
	return description
}

// keepRequest ends the description of a floating IP while a Service requests that it be kept. The request then outlives
// the cluster. It has the form and the place of a cluster's mark, so ParseDescription skips it.
const keepRequest = " [underlay_keep]"

// HasKeepRequest reports whether the description of a floating IP records that a Service requests it to be kept.
func HasKeepRequest(description string) bool { return strings.Contains(description, keepRequest) }

// WithKeepRequest adds that record to a description that begins with FloatingIPPrefix, or removes it.
func WithKeepRequest(description string, requested bool) string {
	switch {
	case !requested:
		return strings.Replace(description, keepRequest, "", 1)
	case HasKeepRequest(description):
		return description
	}
	const most = MaxName - len(keepRequest)
	cluster, service := ParseDescription(description)
	if cluster == "" {
		return cut(description, most) + keepRequest
	}
	// The cluster's mark goes before its name. As in Cluster.mark, the Service's name is truncated first.
	end := clusterMark.FindString(description) + " from cluster "
	service = shortenKey(service, most-len(FloatingIPPrefix)-len(end)-len(cluster))
	return cut(FloatingIPPrefix+service+end+cluster, most) + keepRequest
}

var clusterMark = regexp.MustCompile(` \[underlay_[^\]]*\]`)

// shortenKey is Service.truncatedKey for a namespace/name that may already be truncated.
func shortenKey(key string, most int) string {
	head, hash, truncated := strings.Cut(key, "~")
	if truncated {
		return cut(head, max(most, minService)-len("~"+hash)) + "~" + hash
	}
	namespace, name, _ := strings.Cut(key, "/")
	return Service{Namespace: namespace, Name: name}.truncatedKey(most)
}
