package verify

import (
	"maps"
	"math"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"underlay/internal/text"
)

const mebibyte = 1 << 20

// resources returns the requests and limits of a probe. By default a probe requests nothing, so that it also runs on a
// node that is full.
func (o *Options) resources() v1.ResourceRequirements {
	all := v1.ResourceRequirements{
		Requests: v1.ResourceList{v1.ResourceCPU: resource.MustParse("0"), v1.ResourceMemory: resource.MustParse("0")},
		Limits:   v1.ResourceList{v1.ResourceMemory: resource.MustParse("128Mi")},
	}
	maps.Copy(all.Requests, o.Requests)
	if request := all.Requests[v1.ResourceMemory]; request.Cmp(all.Limits[v1.ResourceMemory]) > 0 {
		all.Limits[v1.ResourceMemory] = request
	}
	maps.Copy(all.Limits, o.Limits)
	return all
}

// resourceNeed describes how much of one resource a probe needs. Like all amounts in this file, its values are in
// thousandths of the resource's unit (Quantity.MilliValue).
type resourceNeed struct {
	name v1.ResourceName
	// preferredLimit is the limit to suggest if the namespace allows it, and minLimit is the smallest limit to suggest.
	// Computed amounts are multiples of unit.
	preferredLimit, minLimit, unit int64
	format                         resource.Format
}

var probeResourceNeeds = []resourceNeed{
	{name: v1.ResourceCPU, preferredLimit: 500, minLimit: 50, unit: 1, format: resource.DecimalSI},
	{name: v1.ResourceMemory, preferredLimit: 128 * mebibyte * 1000, minLimit: 64 * mebibyte * 1000, unit: mebibyte * 1000, format: resource.BinarySI},
	{name: v1.ResourceEphemeralStorage, preferredLimit: 64 * mebibyte * 1000, minLimit: mebibyte * 1000, unit: mebibyte * 1000, format: resource.BinarySI},
}

// namespaceLimits are the LimitRanges and ResourceQuotas of the run's namespace. Status.Used of each quota excludes the
// run's own objects.
type namespaceLimits struct {
	limitRanges []v1.LimitRange
	quotas      []v1.ResourceQuota
}

// resourceBounds are the constraints that a namespace puts on one resource of one probe.
type resourceBounds struct {
	minRequest, maxRequest, maxLimit int64
	// ratio is the largest allowed ratio of limit to request.
	ratio float64
}

var unbounded = resourceBounds{maxRequest: math.MaxInt64, maxLimit: math.MaxInt64, ratio: math.Inf(1)}

// remainingQuota returns the smallest amount that any quota has left of any of the named resources. limited is false if
// no quota covers them.
func (l namespaceLimits) remainingQuota(names ...v1.ResourceName) (remaining int64, limited bool) {
	remaining = math.MaxInt64
	for i := range l.quotas {
		for _, name := range names {
			if hard, has := l.quotas[i].Spec.Hard[name]; has {
				used := l.quotas[i].Status.Used[name]
				remaining = min(remaining, hard.MilliValue()-used.MilliValue())
				limited = true
			}
		}
	}
	return remaining, limited
}

func (l namespaceLimits) boundsOf(n resourceNeed, pods int64) resourceBounds {
	b := unbounded
	if remaining, limited := l.remainingQuota("limits." + n.name); limited {
		b.maxLimit = remaining / pods / n.unit * n.unit
	}
	if remaining, limited := l.remainingQuota("requests."+n.name, n.name); limited {
		b.maxRequest = remaining / pods / n.unit * n.unit
	}
	for i := range l.limitRanges {
		for _, item := range l.limitRanges[i].Spec.Limits {
			if least, has := item.Min[n.name]; has {
				b.minRequest = max(b.minRequest, least.MilliValue())
			}
			if most, has := item.Max[n.name]; has {
				b.maxLimit = min(b.maxLimit, most.MilliValue())
			}
			if ratio, has := item.MaxLimitRequestRatio[n.name]; has {
				b.ratio = min(b.ratio, ratio.AsApproximateFloat64())
			}
		}
	}
	return b
}

// choose returns a request and a limit for one resource of a probe. The limit is as close to n.preferredLimit as the
// bounds allow, and the request is the smallest that they allow with this limit. fits is false if the bounds allow too
// little.
func (b resourceBounds) choose(n resourceNeed) (request, limit int64, fits bool) {
	limit = min(max(n.preferredLimit, b.minRequest), b.maxLimit)
	if byRequest := float64(b.maxRequest) * b.ratio; byRequest < float64(limit) {
		limit = int64(byRequest) / n.unit * n.unit
	}
	byRatio := int64(math.Ceil(float64(limit)/b.ratio/float64(n.unit))) * n.unit
	request = max(b.minRequest, min(byRatio, limit))
	return request, limit, limit >= n.minLimit && request <= min(limit, b.maxRequest)
}

// fit returns requests and limits with which the namespace admits the given number of pods. The result includes only the
// resources that the namespace constrains.
func (l namespaceLimits) fit(pods int64) (desired v1.ResourceRequirements, fits bool) {
	if remaining, _ := l.remainingQuota(v1.ResourcePods, "count/pods"); remaining < pods*1000 {
		return desired, false
	}
	desired = v1.ResourceRequirements{Requests: v1.ResourceList{}, Limits: v1.ResourceList{}}
	for _, n := range probeResourceNeeds {
		b := l.boundsOf(n, pods)
		if b == unbounded {
			continue
		}
		request, limit, fits := b.choose(n)
		if !fits {
			return desired, false
		}
		desired.Requests[n.name] = *resource.NewMilliQuantity(request, n.format)
		desired.Limits[n.name] = *resource.NewMilliQuantity(limit, n.format)
	}
	return desired, true
}

// resourceFlags returns the --requests and --limits flags that give the probes the desired resources, each with a
// leading space. It returns "" if the probes already have them. If the user has already set other resources with one of
// these flags, the returned flag keeps these values.
func (o *Options) resourceFlags(desired v1.ResourceRequirements) text.Command {
	actual := o.resources()
	return resourceFlag(" --requests", o.Requests, actual.Requests, desired.Requests) + resourceFlag(" --limits", o.Limits, actual.Limits, desired.Limits)
}

func resourceFlag(flag text.Command, given, actual, desired v1.ResourceList) text.Command {
	values := v1.ResourceList{}
	maps.Copy(values, given)
	changed := false
	for name, amount := range desired {
		if now, has := actual[name]; !has || now.Cmp(amount) != 0 {
			values[name] = amount
			changed = true
		}
	}
	if !changed {
		return ""
	}
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		amount := values[name]
		pairs = append(pairs, string(name)+"="+amount.String())
	}
	return flag + text.Commandf(" %s", strings.Join(pairs, ","))
}
