package stored

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// ManualSettings are values that were set directly in Octavia before this controller took over the load balancer. Each
// is treated as if the Service requested it, until the Service or cloud.conf specifies that setting. The values also
// apply when the load balancer is replaced. Protections that the controller leaves to the operator are saved here for any
// load balancer. A nil map means that there are none, and that the controller did not take over a load balancer.
type ManualSettings map[ManualSettingKey]string

// ManualSettingKey identifies a value that was set directly in Octavia.
type ManualSettingKey struct {
	// Name is the name of the setting. For a setting that an annotation can specify, it is the annotation's name.
	Name string
	// Port has the format of tree.Key.String, such as "TCP/80". It is empty for a Service-wide setting.
	Port string
}

// These are values of ManualSettingKey.Name. Each records how a load balancer was configured at the takeover, that is,
// when this controller began to manage it. The other valid names are those of annotations, and of the other
// rows of package setting.
const (
	// SourceRanges holds a listener's allowed CIDRs. It is also the JSON key of Settings.SourceRanges.
	SourceRanges = "source-ranges"
	// HealthMonitorPort holds the port on which the health monitor checks the members.
	HealthMonitorPort = "health-monitor-port"
	// KeepMemberSettings means that members keep the weight, backup flag and monitor address that were set in Octavia.
	KeepMemberSettings = "members"
	// PlainText means that a pool served without TLS although its Service has pool-enable-tls.
	PlainText = "plain-text"
	// NoHealthMonitor means that the load balancer had no health monitor, despite externalTrafficPolicy=Local.
	NoHealthMonitor = "no-health-monitor"
	// WithoutFloatingIP means that the load balancer had no floating IP at the takeover, although its Service is
	// external. It is recorded only if the Service's first IP family is IPv6.
	WithoutFloatingIP = "no-floating-ip"
	// NoImplicitSources means that, at the takeover, the Service's security group already enforced its source
	// ranges. To avoid widening access, the controller adds no rules for other sources, such as the pod CIDR.
	NoImplicitSources = "no-cluster-sources"
	// WhitespaceIgnoredKeys lists the annotations that had no effect at the takeover, because their values had leading or
	// trailing white space.
	WhitespaceIgnoredKeys = "white-space"
)

const (
	manualKeyPrefix = "manual."
	// ValueTooLong is stored in place of a value that is too long for the annotation. The listener then keeps its current
	// value in Octavia.
	ValueTooLong = "*"
	// maxManualSettingsBytes limits the total size of the "manual.*" values in the annotation.
	maxManualSettingsBytes = 64 << 10
)

// manualEntryKey is a JSON key without its "manual." prefix, such as "members" for the whole Service or
// "source-ranges@TCP/80,TCP/443" for two ports.
type manualEntryKey string

// ManualSettingsFor returns the saved values that were set directly in Octavia. service is the Service's
// NAMESPACE/NAME. The result is nil if nothing was saved, or if the values were saved for a different Service whose
// manifest was copied.
func (s Settings) ManualSettingsFor(service string) ManualSettings {
	if !s.NotedFor.Is(service) {
		return nil
	}
	all := ManualSettings{}
	for _, entry := range slices.Sorted(maps.Keys(s.manualEntries)) {
		name, ports, _ := strings.Cut(string(entry), "@")
		for port := range strings.SplitSeq(ports, ",") {
			all[ManualSettingKey{name, port}] = s.manualEntries[entry]
		}
	}
	return all
}

// IsCopyFromOtherService reports whether the annotation was copied to service (NAMESPACE/NAME) from another Service's
// manifest. That is the case if NotedFor holds a different Service.
func (s Settings) IsCopyFromOtherService(service string) bool {
	return s.NotedFor.HasValue() && !s.NotedFor.Is(service)
}

// SetManualSettings saves the values that were set directly in Octavia, and the Service that they belong to. A nil map
// removes both.
func (s *Settings) SetManualSettings(service string, all ManualSettings) {
	s.manualEntries = map[manualEntryKey]string{}
	if all == nil {
		s.NotedFor.Remove()
		return
	}
	s.NotedFor.Set(service)
	room := maxManualSettingsBytes
	for _, group := range all.GroupByNameAndValue() {
		entry := manualEntryKey(strings.TrimSuffix(group.Name+"@"+strings.Join(group.Ports, ","), "@"))
		if len(group.Value) > room {
			s.manualEntries[entry] = ValueTooLong
			continue
		}
		s.manualEntries[entry] = group.Value
		room -= len(group.Value)
	}
}

// ManualSettingGroup lists the ports that have the same value for a setting.
type ManualSettingGroup struct {
	Name, Value string
	Ports       []string
}

// GroupByNameAndValue groups the ports by setting name and value, and sorts the groups in that order.
func (all ManualSettings) GroupByNameAndValue() (groups []ManualSettingGroup) {
	inOrder := func(a, b ManualSettingKey) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(all[a], all[b]), cmp.Compare(a.Port, b.Port))
	}
	for _, key := range slices.SortedFunc(maps.Keys(all), inOrder) {
		last := len(groups) - 1
		if last < 0 || groups[last].Name != key.Name || groups[last].Value != all[key] {
			groups = append(groups, ManualSettingGroup{Name: key.Name, Value: all[key]})
			last++
		}
		groups[last].Ports = append(groups[last].Ports, key.Port)
	}
	return groups
}

// ValueForPort returns the value of a port's setting. found is false if there is none, or if it was too long to store.
func (all ManualSettings) ValueForPort(port tree.Key, name string) (text string, found bool) {
	if len(all) == 0 {
		return "", false
	}
	text, found = all[ManualSettingKey{name, port.String()}]
	return text, found && text != ValueTooLong
}

// HasServiceWideValue reports whether the named setting has a Service-wide value.
func (all ManualSettings) HasServiceWideValue(name string) bool {
	return all[ManualSettingKey{Name: name}] != ""
}

// AllowedCIDRsByPort returns the allowed CIDRs that were set directly in Octavia, by port. The result is never nil.
func (all ManualSettings) AllowedCIDRsByPort() map[string]string {
	byPort := map[string]string{}
	for key, value := range all {
		if key.Name == SourceRanges {
			byPort[key.Port] = value
		}
	}
	return byPort
}
