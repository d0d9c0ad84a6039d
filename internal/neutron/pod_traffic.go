package neutron

// PodCheck is the result of checking traffic to or from the pods of another node.
type PodCheck struct {
	Verdict Verdict
	// Failed is the flow that decides the verdict.
	Failed Flow
	// OneProtocolPasses is true if all protocols were checked, and either TCP or UDP is admitted.
	OneProtocolPasses bool
	// RemoteGroupOnly is true if the traffic is not admitted, but would be if the pods counted as members of their
	// node's security groups.
	RemoteGroupOnly bool
}

// CheckPods checks a flow whose remote addresses are those of pods. node is the port of the pods' node.
// A rule with one of its security groups as its remote group matches the pods only with Neutron's own agents.
//
// A flow with a protocol is checked in its own direction only, like OneWay. A flow without one is checked for TCP and UDP
// and with its replies, like CheckAll.
func (fi *Filter) CheckPods(f Flow, node *Port, backend Backend) PodCheck {
	check := func(groups []string) PodCheck {
		f.RemoteGroups = groups
		if f.Protocol != "" {
			return PodCheck{Verdict: fi.OneWay(f), Failed: f}
		}
		verdict, failed, some := fi.CheckAll(f)
		return PodCheck{Verdict: verdict, Failed: failed, OneProtocolPasses: some}
	}
	result := check(backend.GroupsOfPods(node))
	result.RemoteGroupOnly = result.Verdict != Admitted && check(node.SecurityGroupIDs).Verdict == Admitted
	return result
}
