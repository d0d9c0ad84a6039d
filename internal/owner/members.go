package owner

import "strings"

// trialMemberPrefix cannot be part of a node's name, because it has an underscore.
const trialMemberPrefix = "trial_"

// TrialMemberName names the members of a node that is added because no other member passes its health checks.
func TrialMemberName(node string) string { return TruncateName(trialMemberPrefix + node) }

// IsTrialMemberName reports whether the name is one of TrialMemberName.
func IsTrialMemberName(name string) bool { return strings.HasPrefix(name, trialMemberPrefix) }
