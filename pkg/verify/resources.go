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

// resources returns those of a probe. By default it reserves nothing, so that it also runs on a node that is full.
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

// need is what a probe needs of a resource, in thousandths as all amounts here.
type need struct {
	name v1.ResourceName
	// usual is its limit where there is room, and least the smallest limit to suggest. Computed amounts are multiples of unit.
	usual, least, unit int64
	format             resource.Format
}

var needs = []need{
	{name: v1.ResourceCPU, usual: 500, least: 50, unit: 1, format: resource.DecimalSI},
	{name: v1.ResourceMemory, usual: 128 * mebibyte * 1000, least: 64 * mebibyte * 1000, unit: mebibyte * 1000, format: resource.BinarySI},
	{name: v1.ResourceEphemeralStorage, usual: 64 * mebibyte * 1000, least: mebibyte * 1000, unit: mebibyte * 1000, format: resource.BinarySI},
}

// allowance is what a namespace admits. The quotas' Used is what others have taken.
type allowance struct {
	ranges []v1.LimitRange
	quotas []v1.ResourceQuota
}

// bounds are the conditions on one resource of one probe.
type bounds struct {
	minRequest, maxRequest, maxLimit int64
	// ratio is the largest quotient of limit and request.
	ratio float64
}

var unbounded = bounds{maxRequest: math.MaxInt64, maxLimit: math.MaxInt64, ratio: math.Inf(1)}

// room returns how much the quotas have left under any of the names.
func (a allowance) room(names ...v1.ResourceName) (room int64, limited bool) {
	room = math.MaxInt64
	for i := range a.quotas {
		for _, name := range names {
			if hard, has := a.quotas[i].Spec.Hard[name]; has {
				used := a.quotas[i].Status.Used[name]
				room = min(room, hard.MilliValue()-used.MilliValue())
				limited = true
			}
		}
	}
	return room, limited
}

func (a allowance) boundsOf(n need, pods int64) bounds {
	b := unbounded
	if room, limited := a.room("limits." + n.name); limited {
		b.maxLimit = room / pods / n.unit * n.unit
	}
	if room, limited := a.room("requests."+n.name, n.name); limited {
		b.maxRequest = room / pods / n.unit * n.unit
	}
	for i := range a.ranges {
		for _, item := range a.ranges[i].Spec.Limits {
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

// choose returns the smallest request, and a limit near the usual one, within the bounds.
func (b bounds) choose(n need) (request, limit int64, fits bool) {
	limit = min(max(n.usual, b.minRequest), b.maxLimit)
	if byRequest := float64(b.maxRequest) * b.ratio; byRequest < float64(limit) {
		limit = int64(byRequest) / n.unit * n.unit
	}
	byRatio := int64(math.Ceil(float64(limit)/b.ratio/float64(n.unit))) * n.unit
	request = max(b.minRequest, min(byRatio, limit))
	return request, limit, limit >= n.least && request <= min(limit, b.maxRequest)
}

// fit returns the requests and limits with which a number of pods is admitted. It names only resources that the
// namespace has a condition for.
func (a allowance) fit(pods int64) (wanted v1.ResourceRequirements, fits bool) {
	if room, _ := a.room(v1.ResourcePods, "count/pods"); room < pods*1000 {
		return wanted, false
	}
	wanted = v1.ResourceRequirements{Requests: v1.ResourceList{}, Limits: v1.ResourceList{}}
	for _, n := range needs {
		b := a.boundsOf(n, pods)
		if b == unbounded {
			continue
		}
		request, limit, fits := b.choose(n)
		if !fits {
			return wanted, false
		}
		wanted.Requests[n.name] = *resource.NewMilliQuantity(request, n.format)
		wanted.Limits[n.name] = *resource.NewMilliQuantity(limit, n.format)
	}
	return wanted, true
}

// resourceFlags returns the flags, each after a space, that turn the probes' resources into the wanted ones; "" if
// they have these already. A flag keeps what the options have given it.
func (o *Options) resourceFlags(wanted v1.ResourceRequirements) text.Command {
	actual := o.resources()
	return resourceFlag(" --requests", o.Requests, actual.Requests, wanted.Requests) + resourceFlag(" --limits", o.Limits, actual.Limits, wanted.Limits)
}

func resourceFlag(flag text.Command, given, actual, wanted v1.ResourceList) text.Command {
	values := v1.ResourceList{}
	maps.Copy(values, given)
	changed := false
	for name, amount := range wanted {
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
