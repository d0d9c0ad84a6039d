package app

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/cli/commands/explain"
	"underlay/cli/connect"
	"underlay/internal/lists"
	"underlay/internal/smallfile"
)

// completionTimeout is how long a shell waits for the cluster after Tab.
const completionTimeout = 3 * time.Second

// addCompletions has shells complete contexts, namespaces and formats, and the objects that explain takes. An error
// only means that nothing is offered.
func addCompletions(cmd *cobra.Command) {
	for flag, complete := range map[string]cobra.CompletionFunc{
		"context": completeContext, "from-context": completeContext, "namespace": fromCluster(namespaceNames),
		"output": cobra.FixedCompletions([]string{"text", "json"}, cobra.ShellCompDirectiveNoFileComp),
	} {
		_ = cmd.RegisterFlagCompletionFunc(flag, complete) // not every command has the flag
	}
	if cmd.Name() == "explain" {
		cmd.ValidArgsFunction = fromCluster(targetNames)
	}
	for _, sub := range cmd.Commands() {
		addCompletions(sub)
	}
}

// flagValue is "" if the command has no such flag.
func flagValue(cmd *cobra.Command, name string) string {
	value, _ := cmd.Flags().GetString(name)
	return value
}

func matching(all []string, prefix string) ([]string, cobra.ShellCompDirective) {
	slices.Sort(all)
	return slices.DeleteFunc(slices.Compact(all), func(name string) bool { return !strings.HasPrefix(name, prefix) }), cobra.ShellCompDirectiveNoFileComp
}

func completeContext(cmd *cobra.Command, _ []string, prefix string) ([]string, cobra.ShellCompDirective) {
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath = flagValue(cmd, "kubeconfig")
	if smallfile.Check(rules.GetLoadingPrecedence()...) != nil {
		return matching(nil, prefix)
	}
	loaded, err := rules.Load()
	if err != nil {
		return matching(nil, prefix)
	}
	return matching(slices.Collect(maps.Keys(loaded.Contexts)), prefix)
}

// fromCluster completes with names from the cluster that the flags typed so far select.
func fromCluster(names func(ctx context.Context, k *connect.Kube, args []string, prefix string) []string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, prefix string) ([]string, cobra.ShellCompDirective) {
		k, err := connect.Options{Kubeconfig: flagValue(cmd, "kubeconfig"), Context: flagValue(cmd, "context"), Namespace: flagValue(cmd, "namespace")}.Kube()
		if err != nil {
			return matching(nil, prefix)
		}
		ctx, cancel := context.WithTimeout(withoutLogs(cmd.Context()), completionTimeout)
		defer cancel()
		return matching(names(ctx, k, args, prefix), prefix)
	}
}

func namespaceNames(ctx context.Context, k *connect.Kube, _ []string, _ string) []string {
	return lists.Map(explain.Items(k.Client.CoreV1().Namespaces().List(ctx, metav1.ListOptions{})), metav1.Object.GetName)
}

// targetNames completes each form that explain takes: "web", "service web", "svc/web", "shop/web", "service shop/web".
func targetNames(ctx context.Context, k *connect.Kube, args []string, prefix string) (names []string) {
	typed := prefix[:strings.LastIndex(prefix, "/")+1]
	before := slices.Concat(args, strings.FieldsFunc(typed, func(r rune) bool { return r == '/' }))
	kinds, namespace := []string{explain.KindService, explain.KindNode, explain.KindClaim}, k.Namespace
	switch {
	case len(before) == 0:
		names = append(slices.Clone(kinds), explain.KindPod)
	case len(args) < 2 && explain.KindOf(before[0]) != "":
		kinds, before = []string{explain.KindOf(before[0])}, before[1:]
	case len(args) > 0:
		return nil
	}
	if len(before) > 0 {
		kinds, namespace = slices.DeleteFunc(kinds, func(kind string) bool { return kind == explain.KindNode }), before[0]
	}
	for _, kind := range kinds {
		for _, object := range explain.List(ctx, k.Client, kind, namespace, metav1.ListOptions{ResourceVersion: "0"}) {
			names = append(names, typed+object.GetName())
		}
	}
	return names
}
