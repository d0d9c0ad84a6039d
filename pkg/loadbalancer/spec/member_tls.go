package spec

import (
	"cmp"
	"slices"

	"underlay/internal/lists"
	"underlay/pkg/loadbalancer/internal/stored"
	"underlay/pkg/loadbalancer/setting"
	"underlay/pkg/loadbalancer/spec/internal/clients"
	"underlay/pkg/loadbalancer/spec/internal/port"
	"underlay/pkg/loadbalancer/spec/internal/problem"
	"underlay/pkg/loadbalancer/tree"
)

// findTLSConflicts returns why each port would send plain text to its members, although the Service has an annotation for
// TLS to them.
func (in *inputs) findTLSConflicts() map[tree.Key]*clients.TLSConflict {
	ports := lists.Filter(lists.Pointers(in.intent.request.Ports), func(p *port.Port) bool {
		return cmp.Or(p.RequestedBy[setting.PoolTLS], p.RequestedBy[setting.TLSToMembers], memberCertificateKey(p)) != ""
	})
	if len(ports) == 0 {
		return nil
	}
	merger, conflicts := in.merger(), map[tree.Key]*clients.TLSConflict{}
	encrypts := lists.Map(ports, func(p *port.Port) bool {
		effective, _ := merger.Merge(p)
		return effective.EncryptsToMembers()
	})
	anyEncrypts := slices.Contains(encrypts, true)
	for i, p := range ports {
		certificateKey := memberCertificateKey(p)
		_, _, isPerPort := setting.SplitPortKey(certificateKey)
		isTurnedOff := p.Annotations.Specifies(setting.PoolTLS) || p.Annotations.Text(setting.TLSToMembers, "").Value == "false"
		isMeantForOtherPorts := !isPerPort && anyEncrypts
		_, staysPlain := in.intent.manualSettings.ValueForPort(p.Key, stored.PlainText)
		switch {
		case p.RequestedBy[setting.PoolTLS] != "" && !in.caps.Has(setting.RowByName[setting.PoolTLS].Feature):
			conflicts[p.Key] = &clients.TLSConflict{
				Setting: setting.PoolTLS, Key: p.RequestedBy[setting.PoolTLS], Advice: "remove it, or choose another provider with lb-provider",
				Cause: "needs " + setting.Requirement(setting.PoolTLS) + ", but this is " + problem.DescribeOctavia(in.caps),
			}
		case encrypts[i]:
		case staysPlain && p.RequestedBy[setting.PoolTLS] != "":
			conflicts[p.Key] = &clients.TLSConflict{
				Key: p.RequestedBy[setting.PoolTLS], Cause: "was ignored by the previous controller, and the pods may not expect TLS",
				Advice: "remove it and, if the pods expect TLS, add it again a minute later",
			}
		case p.RequestedBy[setting.TLSToMembers] != "" && p.ListenerProtocol.ParsesHTTP() && p.PoolProtocol.IsProxy():
			conflicts[p.Key] = &clients.TLSConflict{
				Setting: setting.TLSToMembers, Key: p.RequestedBy[setting.TLSToMembers], Cause: "cannot be used together with " + p.RequestedBy[setting.ProxyProtocol],
				Advice: "use " + setting.PoolTLS + " instead if the pods expect TLS after the PROXY header, or turn one of them off",
			}
		case certificateKey != "" && !isTurnedOff && !isMeantForOtherPorts:
			conflicts[p.Key] = &clients.TLSConflict{
				Key: certificateKey, Cause: "has no effect without " + setting.PoolTLS,
				Advice: "set " + setting.Prefix + setting.PoolTLS + " to true or false, or remove the annotation",
			}
		}
	}
	return conflicts
}

// memberCertificateKey returns the key of an annotation that gives the port's pool a CA or a client certificate, or "".
func memberCertificateKey(p *port.Port) string {
	return cmp.Or(p.RequestedBy[setting.PoolCA], p.RequestedBy[setting.PoolCertificate])
}
