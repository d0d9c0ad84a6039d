// Package unknown answers what the unknown annotations of a Service, and the keys of cloud.conf without effect, may mean.
// Most only cause a warning, because other programs might use the same prefix. One that may request a protection that
// the Service does not have keeps new ports closed, or makes the Service invalid if it would lose a protection.
package unknown

import (
	"cmp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/lists"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
)

// Input is everything that Find depends on. It is not modified.
type Input struct {
	Service     *v1.Service
	Config      *config.LoadBalancer
	LastApplied *stored.Settings
	// InternalInCloud is true if the cloud shows that the Service was internal, although the record of that is erased.
	InternalInCloud bool
}

// Keys holds the unknown keys that may be meant for one Service.
type Keys struct {
	// MayMeanInternal is true if the Service has no valid setting that says if it is internal, and an unknown key may
	// request that.
	MayMeanInternal bool
	// StaysInternal is true if, in addition, the Service was internal at the last reconcile.
	StaysInternal bool

	in          Input
	annotations []unknownKey
	configKeys  []config.IgnoredProtection
}

// Find returns the Service's unknown Service-wide annotations, and the keys of cloud.conf that may request a protection
// for it.
func Find(in Input) Keys {
	k := Keys{in: in, annotations: findAnnotations(in.Service), configKeys: in.ignoredConfigKeys()}
	requested := slices.ContainsFunc(k.configKeys, mayMeanInternal) ||
		slices.ContainsFunc(k.annotations, func(a unknownKey) bool { return a.meant == config.Internal })
	k.MayMeanInternal = requested && !in.Config.InternalLB && in.Service.Annotations[setting.InternalLB] == ""
	k.StaysInternal = k.MayMeanInternal && in.wasInternal()
	return k
}

// StaysInternal returns Find(in).StaysInternal. It does not search the annotations of a Service that was not internal.
func StaysInternal(in Input) bool { return in.wasInternal() && Find(in).StaysInternal }

func mayMeanInternal(key config.IgnoredProtection) bool { return key.Meant == config.Internal }

// wasInternal reports whether the Service was internal at the last reconcile.
func (in Input) wasInternal() bool {
	return in.InternalInCloud || in.hadProtection(string(config.Internal))
}

// hadProtection reports whether the Service had the named protection at the last reconcile.
func (in Input) hadProtection(name string) bool {
	return slices.Contains(in.LastApplied.Protections.Value().Items(), name)
}

// ignoredConfigKeys returns the keys of cloud.conf without effect that may request a protection for the Service. A key in
// another class counts only if it may be the internal-lb that has kept the Service internal so far, and that a new section
// header has moved out of [LoadBalancer].
func (in Input) ignoredConfigKeys() []config.IgnoredProtection {
	name := strings.TrimSpace(in.Service.Annotations[setting.Prefix+setting.Class])
	return lists.Filter(in.Config.IgnoredProtections, func(key config.IgnoredProtection) bool {
		if cmp.Or(key.Class, name) == name {
			return true
		}
		mayBeMoved := mayMeanInternal(key) && in.Service.Annotations[setting.InternalLB] == ""
		return mayBeMoved && in.wasInternal() && !in.LastApplied.InternalBy.Is(stored.ByAnnotation)
	})
}

// MayAskToKeepFloatingIP reports whether keep-floatingip is unset, and an unknown annotation may mean it.
func (k Keys) MayAskToKeepFloatingIP() bool {
	unset := strings.TrimSpace(k.in.Service.Annotations[setting.Prefix+setting.KeepFloatingIP]) == ""
	return unset && slices.ContainsFunc(k.annotations, func(a unknownKey) bool { return a.keepsFloatingIP })
}

// MayAskToKeepFloatingIP is like the method of Keys, for callers that have only the Service.
func MayAskToKeepFloatingIP(service *v1.Service) bool {
	return Keys{in: Input{Service: service}, annotations: findAnnotations(service)}.MayAskToKeepFloatingIP()
}
