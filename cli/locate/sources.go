package locate

import (
	"strings"
)

// Sources returns one sentence that says what was taken from where. context is that of the kubeconfig, or "".
func (s *Setup) Sources(context string) string {
	var parts []string
	if context != "" {
		parts = append(parts, "context "+context)
	}
	parts = append(parts, s.Cloud.Source())
	if s.Volumes != s.Cloud {
		parts = append(parts, "for volumes, "+s.Volumes.Source())
	}
	if !s.flags.Only {
		parts = append(parts, s.flagSources()...)
	}
	var others []string
	for _, r := range s.OtherManagers {
		if r.Wanted > 0 && s.flags.Manager == "" {
			others = append(others, r.Meta.Namespace+"/"+r.Meta.Name)
		}
	}
	if len(others) > 0 {
		parts = append(parts, "ignoring "+strings.Join(others, " and ")+" (select one with --controller-manager)")
	}
	return "Using " + strings.Join(parts, "; ") + "."
}

// Source says where cloud.conf and the credentials are from.
func (c *Cloud) Source() string {
	var parts []string
	if c.From != "" {
		parts = append(parts, "cloud.conf from "+c.From)
	}
	if c.Credentials != "" {
		parts = append(parts, "credentials from "+c.Credentials)
	}
	source := strings.Join(parts, " with ")
	switch {
	case c.Assumed != "" && c.From == "":
		source += " and default settings (" + c.Assumed + ")"
	case c.Assumed != "":
		source += " of the CSI driver (" + c.Assumed + ")"
	}
	if c.UnreadCA != "" {
		source += ", with OS_CACERT or this machine's CAs instead of " + c.UnreadCA
	}
	return source
}

// flagSources says where name and CIDRs are from; together if that is the same place.
func (s *Setup) flagSources() []string {
	name := "cluster name " + s.ClusterName
	nameFrom, cidrFrom := "by default", "from the flags"
	switch {
	case s.flags.ClusterName != "":
		nameFrom = "from the flags"
	case s.runningName() != "":
		nameFrom = "from " + s.Manager.String()
	case s.Manager == nil && s.Cloud.Assumed == "":
		nameFrom += " (" + s.noManager().Error() + ")"
	case s.Manager != nil:
		nameFrom += " (the flags of " + s.Manager.String() + " cannot be read)"
	}
	if len(s.ClusterCIDRs) == 0 {
		return []string{name + " " + nameFrom}
	}
	if len(s.flags.ClusterCIDRs) == 0 {
		cidrFrom = "from " + s.Manager.String()
	}
	var cidrs []string
	for _, prefix := range s.ClusterCIDRs {
		cidrs = append(cidrs, prefix.String())
	}
	cidr := "CIDR " + strings.Join(cidrs, ",")
	if nameFrom == cidrFrom {
		return []string{name + " and " + cidr + " " + nameFrom}
	}
	return []string{name + " " + nameFrom, cidr + " " + cidrFrom}
}
