package owner

import "strings"

// This file reads the descriptions that release 0.1 wrote. They have the cluster's mark after the cluster's name, and
// other words for security groups.

const (
	firstGroupSubject = "Security group for Kubernetes"
	// firstGroupPrefix is the prefix of the description that release 0.1 gave security groups.
	firstGroupPrefix = firstGroupSubject + " external service "
)

// truncateBeforeFinalMark shortens a description that ends with the cluster's mark to MaxName, and keeps the mark
// intact. It returns false if the description is short enough or does not end with a mark.
func truncateBeforeFinalMark(description string) (string, bool) {
	before, after, found := strings.Cut(description, " [")
	if !found || len(description) <= MaxName || !strings.HasSuffix(description, "]") {
		return "", false
	}
	return cut(before, MaxName-len(" [")-len(after)) + " [" + after, true
}
