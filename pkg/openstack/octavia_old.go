package openstack

import (
	"context"
	"strings"

	"underlay/pkg/loadbalancer/tree"
)

// OldTLSAdvice is the advice for users of a cloud for which MayNeedPasswordForTLS is true.
const OldTLSAdvice = "Octavia 11.0.0 (Zed) and some older releases read no certificate for an application credential or a trust: " +
	"there, log in with a password, or ask the cloud's operators for 11.0.1 or newer"

// MayNeedPasswordForTLS reports whether an Octavia with this API version may be unable to read certificates for an
// application credential or a trust. Old releases exchange the caller's token for a new one to call Barbican, and
// Keystone rejects that for delegated tokens (octavia, commit ce7f27e3). The result is not certain, because the API
// does not report the patch level.
func MayNeedPasswordForTLS(v tree.Version) bool { return !v.AtLeast(27) }

// oldOctaviaAdvice returns advice to append to an error message that a known bug in an old Octavia explains, or "".
func (c *Client) oldOctaviaAdvice(ctx context.Context, message string) string {
	switch {
	case strings.Contains(message, "IP version incompatible with VIP "): // octavia, commit 60f579b6
		return " (source ranges on a dual-stack load balancer need Octavia 11.0.2, 12.0.1 or newer: use one Service for each family)"
	case strings.HasPrefix(message, "Could not retrieve certificate: ["):
		if who, err := c.session.Identity(ctx); err != nil || !who.Delegated {
			return ""
		}
		if version, err := c.APIVersion(ctx); err == nil && MayNeedPasswordForTLS(version) {
			return " (" + OldTLSAdvice + ")"
		}
	}
	return ""
}
