package spec

import (
	"maps"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
)

func (intent *Intent) loadManualSettings() {
	intent.manualSettings = intent.lastApplied.ManualSettingsFor(intent.namespacedName())
	intent.dropObsoleteManualSettings()
}

func (intent *Intent) namespacedName() string {
	return intent.service.Namespace + "/" + intent.service.Name
}

// dropObsoleteManualSettings removes the entries of intent.manualSettings that need not be preserved any longer, for
// example because an annotation overrides the value or its port was removed.
func (intent *Intent) dropObsoleteManualSettings() {
	if len(intent.manualSettings) == 0 {
		return
	}
	ports := map[string]*portIntent{}
	for i := range intent.ports {
		ports[intent.ports[i].key.String()] = &intent.ports[i]
	}
	maps.DeleteFunc(intent.manualSettings, func(key stored.ManualSettingKey, _ string) bool {
		if key.Port == "" {
			return !intent.upstreamBehaviorStillApplies(key.Name)
		}
		return ports[key.Port] == nil || intent.isExplicitlySet(ports[key.Port], key.Name)
	})
}

// upstreamBehaviorStillApplies reports whether the Service still needs a behavior that it kept from
// cloud-provider-openstack. See captureUpstreamBehavior.
func (intent *Intent) upstreamBehaviorStillApplies(name string) bool {
	switch name {
	case stored.NoHealthMonitor:
		return slices.ContainsFunc(intent.ports, func(p portIntent) bool {
			return p.healthCheckNodePort != 0 && !intent.isExplicitlySet(&p, setting.EnableMonitor)
		})
	case setting.IpMode:
		return intent.ipMode == ""
	case stored.WithoutFloatingIP:
		return !intent.internal
	case stored.NoImplicitSources:
		return intent.hasSourceRanges
	case stored.WhitespaceIgnoredKeys:
		return len(intent.whitespaceIgnoredKeys) > 0
	default:
		return false
	}
}

// settingsThatDetermine returns the names of all settings that can determine the value of the given setting. For example,
// the result for protocol includes x-forwarded-for, because that annotation turns a TCP listener into an HTTP listener.
func settingsThatDetermine(name string) []string {
	choosesProtocol := []string{setting.Protocol, setting.UseAppProtocol, setting.TlsContainer, setting.TlsSecrets}
	switch name {
	case setting.TlsContainer:
		return choosesProtocol
	case setting.Protocol:
		return append(choosesProtocol, setting.ForwardedFor, setting.ForwardedPort, setting.ForwardedProto)
	case setting.SniContainers:
		return []string{setting.SniContainers, setting.TlsSecrets}
	case setting.MonitorProtocol, stored.HealthMonitorPort:
		return httpCheckAnnotations
	case setting.EnableMonitor:
		return append([]string{setting.EnableMonitor}, httpCheckAnnotations...)
	case sourceRangesSetting:
		return []string{sourceRangesSetting, setting.VipGroups}
	default:
		return []string{name}
	}
}

// isExplicitlySet reports whether the Service or cloud.conf explicitly determines a setting of the port.
func (intent *Intent) isExplicitlySet(p *portIntent, name string) bool {
	return slices.ContainsFunc(settingsThatDetermine(name), func(name string) bool {
		return p.annotations.lookUpRawAnnotation(name).Key != "" || intent.isSetByConfigOrSpec(name)
	})
}

// lookUpRawAnnotation returns the key and the unparsed value of the annotation that specifies the named setting. The
// key is "" if the annotation is unset, or is an Enum with an empty value.
func (s annotationScope) lookUpRawAnnotation(name string) setting.Value[string] {
	found := s.text(name, "")
	if found.Value == "" && setting.ByName[name].Kind == setting.Enum {
		return setting.Value[string]{}
	}
	return found
}

// isSetByConfigOrSpec reports whether cloud.conf, the load balancer class or the Service's spec specifies a setting for
// all ports.
func (intent *Intent) isSetByConfigOrSpec(name string) bool {
	switch conf := &intent.config; name {
	case setting.Method:
		return intent.class.LBMethod != "" || conf.Names("lb-method")
	case setting.MonitorDelay, setting.MonitorTimeout, setting.MonitorRetries, setting.MonitorRetriesDown:
		return conf.Names(strings.TrimPrefix(name, "health-"))
	case setting.EnableMonitor:
		return conf.CreateMonitor
	case setting.UseAppProtocol:
		return conf.UseAppProtocol
	case setting.TlsContainer:
		return conf.DefaultTLSContainerRef != ""
	case sourceRangesSetting:
		return intent.hasSourceRanges
	case affinitySetting:
		return intent.affinitySeconds > 0
	case affinityTimeoutSetting:
		return intent.affinitySeconds > 0 && intent.affinitySeconds != defaultAffinitySeconds
	default:
		return false
	}
}
