package port

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	v1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/sets"

	"underlay/internal/lists"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/annotation"
	"underlay/pkg/loadbalancer/spec/internal/problem"
)

// refIndex has the names and numbers of a Service's ports, which are the values of PORT in annotations of the form
// port.PORT.NAME.
type refIndex struct{ names, numbers, tcpNumbers sets.Set[string] }

func indexRefs(service *v1.Service) refIndex {
	x := refIndex{names: sets.New[string](), numbers: sets.New[string](), tcpNumbers: sets.New[string]()}
	for _, port := range service.Spec.Ports {
		number := strconv.Itoa(int(port.Port))
		x.numbers.Insert(number)
		if port.Name != "" {
			x.names.Insert(port.Name)
		}
		if IsTCP(port) {
			x.tcpNumbers.Insert(number)
		}
	}
	return x
}

// of returns the values of PORT that refer to the port: its name and its number. The number is omitted if some port of
// the Service has that number as its name.
func (x refIndex) of(port v1.ServicePort) []string {
	var all []string
	if port.Name != "" {
		all = append(all, port.Name)
	}
	if number := strconv.Itoa(int(port.Port)); !x.names.Has(number) {
		all = append(all, number)
	}
	return all
}

// forTCPSettings returns the values of PORT with which a port looks up TCP-only annotations. If a UDP or SCTP port has the
// same number as a TCP port, as HTTP/3 and HTTPS do, TCP-only annotations for that number are meant for the TCP port.
// The result for the UDP or SCTP port therefore omits the number.
func (x refIndex) forTCPSettings(port v1.ServicePort) []string {
	number := strconv.Itoa(int(port.Port))
	if IsTCP(port) || !x.tcpNumbers.Has(number) {
		return x.of(port)
	}
	return lists.Filter(x.of(port), func(portRef string) bool { return portRef != number || portRef == port.Name })
}

// CheckKeys rejects the Service if a per-port annotation has an unknown name, or refers to a port that the Service does
// not have. Otherwise a typo could leave the intended port without its TLS or protocol settings. For timeouts and similar
// tuning annotations it only returns warnings, because a Gateway controller might add the port later.
func CheckKeys(r *annotation.Reader, service *v1.Service) []problem.Notice {
	var report problem.Report
	x, maxProblems := indexRefs(service), len(r.Problems)+annotation.MaxReportedKeys
	validPorts := sync.OnceValue(func() string {
		return "use " + config.Alternatives(lists.Abridged(sets.List(x.names.Union(x.numbers)), 20))
	})
	for _, key := range slices.Sorted(maps.Keys(service.Annotations)) {
		portRef, name, ok := setting.SplitPortKey(key)
		if !ok || len(r.Problems) >= maxProblems {
			continue
		}
		switch {
		case x.names.Has(portRef), x.numbers.Has(portRef), len(x.numbers) == 0:
		case isTuningAnnotation(name):
			report.Warn(problem.UnknownAnnotation, "annotation %s has no effect while the Service has no port %q; add the port, or %s", key, text.Short(portRef), validPorts())
		default:
			r.RejectWholeService(key, "", "the Service has no port "+strconv.Quote(text.Short(portRef)), validPorts())
		}
		if !setting.ByName[name].PerPort {
			advice := annotation.Suggest(name, func(a setting.Annotation) bool { return a.PerPort })
			r.RejectWholeService(key, service.Annotations[key], "is not a per-port annotation", advice)
		}
	}
	return report.Notices[:min(len(report.Notices), annotation.MaxReportedKeys)]
}

func isTuningAnnotation(name string) bool {
	hasPrefix := func(prefix string) bool { return strings.HasPrefix(name, prefix) }
	return slices.ContainsFunc([]string{"timeout-", "connection-limit", setting.Method, setting.EnableMonitor, "health-monitor-"}, hasPrefix)
}
