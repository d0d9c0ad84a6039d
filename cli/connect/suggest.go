package connect

import (
	"cmp"
	"net/netip"
	"slices"
	"strings"

	"underlay/internal/lists"
	"underlay/internal/text"
)

// clusterFlags are the flags of the commands that read a running cluster.
var clusterFlags = []string{"cloud-config", "kubeconfig", "context", "os-cloud", "controller-manager", "cluster-name", "cluster-cidr"}

// carriedFlags are the user's flags that a suggested command gets, by the first words of the command.
var carriedFlags = map[string][]string{
	"kubectl":           {"kubeconfig", "context"},
	"helm":              {"kubeconfig", "kube-context"},
	"openstack":         {"os-cloud"},
	"underlay explain":  clusterFlags,
	"underlay handover": clusterFlags,
	"underlay plan":     clusterFlags,
	"underlay status":   clusterFlags,
	"underlay verify":   clusterFlags,
	"underlay migrate":  {"cloud-config", "kubeconfig", "context", "os-cloud"},
	// In a clean-up, --cluster-name and --cluster-cidr select what is removed, except for the name with --orphans.
	"underlay cleanup":           {"cloud-config", "kubeconfig", "context"},
	"underlay cleanup --orphans": {"cloud-config", "kubeconfig", "context", "os-cloud", "controller-manager", "cluster-name"},
	"underlay node-config":       {"cloud-config", "os-cloud"},
}

// separators are the words that end a command of a line.
var separators = []string{"&&", "||", "|", ";", ">", ">>", "#"}

// Suggest completes a line for a shell, so that its commands underlay, kubectl, helm and openstack reach the same cluster and
// cloud as this process. A flag that a command has already stays, and a comment does not change.
func (o Options) Suggest(line text.Command) text.Command {
	var completed []string
	words := line.Words()
	for len(words) > 0 && !strings.HasPrefix(words[0], "#") {
		end := 1
		for end < len(words) && !isBoundary(words[end-1], words[end]) {
			end++
		}
		completed = append(completed, o.complete(words[:end])...)
		words = words[end:]
	}
	completed = append(completed, words...)
	if slices.Equal(completed, line.Words()) {
		return line
	}
	return text.Command(strings.Join(completed, " "))
}

// SuggestAll completes each line of a fix in place, as Suggest does.
func (o Options) SuggestAll(fix []string) {
	for i, line := range fix {
		fix[i] = string(o.Suggest(text.Command(line)))
	}
}

// isBoundary reports whether a command ends or begins between two words.
func isBoundary(left, right string) bool {
	return slices.Contains(separators, left) || slices.Contains(separators, right) || strings.HasSuffix(left, ";")
}

// complete returns the words of one command with the user's flags.
func (o Options) complete(words []string) []string {
	var flags []string
	for _, name := range flagsFor(words) {
		if value := o.given(name); value != "" && !hasFlag(words, name) {
			flags = append(flags, "--"+name, text.Quote(value))
		}
	}
	if words[0] == "underlay" {
		return slices.Concat([]string{cmp.Or(o.Program, "underlay")}, words[1:], flags)
	}
	if hasFlag(words, "kubeconfig") { // the user's context may not be in that file
		return words
	}
	return slices.Concat(words[:1], flags, words[1:])
}

// flagsFor returns the entry of carriedFlags that has the most words of a command.
func flagsFor(words []string) []string {
	for n := len(words); n > 0; n-- {
		if flags, found := carriedFlags[strings.Join(words[:n], " ")]; found {
			return flags
		}
	}
	return nil
}

func hasFlag(words []string, name string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return word == "--"+name || strings.HasPrefix(word, "--"+name+"=") })
}

// given returns the value that the user has given to a flag, or "".
func (o Options) given(flag string) string {
	return map[string]string{
		"kubeconfig":         o.Kubeconfig,
		"context":            o.Context,
		"kube-context":       o.Context,
		"cloud-config":       o.CloudConfig,
		"os-cloud":           o.OSCloud,
		"controller-manager": o.Manager,
		"cluster-name":       o.ClusterName,
		"cluster-cidr":       strings.Join(lists.Map(o.ClusterCIDRs, netip.Prefix.String), ","),
	}[flag]
}
