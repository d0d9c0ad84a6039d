package app

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"underlay/cli/connect"
	"underlay/internal/lists"
	"underlay/internal/text"
)

// mention matches a subcommand in a text, with what stands just before it and the rest of its line.
var mention = regexp.MustCompile("(?m)(^|of `|.?[ `(\"])underlay ((?:status|explain|verify|plan|cleanup|migrate|handover|config|node-config|demo|simulate)\\b[^`\\n]*)")

// placeholders stand for what the code or the user fills in.
var placeholders = strings.NewReplacer("--only %s", "--only ccm", "%s", "name", "CIDR", "10.244.0.0/16")

// writerOfUserData is a name in a comment of the output, and no suggestion.
const writerOfUserData = "underlay node-config"

// suggestion is a command that a string of the product names.
type suggestion struct {
	place string
	words []string
	// whole: it is offered for running. Otherwise a sentence only speaks of the command, and perhaps of some flags.
	whole bool
}

// suggestions returns the commands in all strings of the product's sources.
func suggestions(t *testing.T) (all []suggestion) {
	t.Helper()
	files := token.NewFileSet()
	visit := func(path string, _ fs.DirEntry, err error) error {
		isTable := strings.HasSuffix(path, "connect/suggest.go")
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") || isTable {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		for node := range ast.Preorder(file) {
			if literal, is := node.(*ast.BasicLit); is && literal.Kind == token.STRING {
				value, _ := strconv.Unquote(literal.Value)
				all = append(all, suggestionsIn(files.Position(literal.Pos()).String(), value)...)
			}
		}
		return nil
	}
	for _, folder := range []string{"cli", "cmd", "internal", "pkg", "sandbox/demo", "sandbox/simulate"} {
		if err := filepath.WalkDir(filepath.Join("../../..", folder), visit); err != nil {
			t.Fatal(err)
		}
	}
	return all
}

func suggestionsIn(place, value string) (all []suggestion) {
	for _, match := range mention.FindAllStringSubmatch(strings.ReplaceAll(value, "\\\n", ""), -1) {
		before, words := match[1], text.Command(placeholders.Replace(match[2])).Words()
		standsAlone := slices.Contains([]string{"", "  ", ": ", "| "}, before) && value != writerOfUserData
		whole := standsAlone || (strings.HasSuffix(before, "`") && before != "of `")
		if !whole {
			words = spokenOf(words)
		}
		all = append(all, suggestion{place, words, whole})
	}
	return all
}

// spokenOf returns the subcommand and the flags that follow it at once.
func spokenOf(words []string) []string {
	var named []string
	for i, word := range words {
		if i > 0 && !strings.HasPrefix(word, "--") {
			break
		}
		named = append(named, strings.TrimRight(word, `.,:;)"`))
	}
	return named
}

// accept does all that a command does with its words before it reads the cluster or the cloud.
func accept(words []string) error {
	cmd, rest, err := NewRootCommand().Find(lists.Map(words, func(word string) string { return strings.Trim(word, "'") }))
	if err != nil {
		return err
	}
	if err := cmd.ParseFlags(rest); err != nil {
		return err
	}
	args := cmd.Flags().Args()
	if cmd.Name() == "explain" && len(args) == 1 && slices.Contains([]string{"service", "pvc", "pv"}, args[0]) {
		return errors.New("a kind without a name is taken for a name")
	}
	if err := cmd.ValidateArgs(args); err != nil || cmd.PreRunE == nil {
		return err
	}
	return cmd.PreRunE(cmd, args)
}

// userFlags has every flag that suggested commands can be given.
var userFlags = connect.Options{
	Kubeconfig: "admin.conf", Context: "prod", CloudConfig: "cloud.conf", OSCloud: "north", Manager: "cloud/ccm",
	ClusterName: "blue", ClusterCIDRs: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")},
}

func TestSuggestedCommands_Accepted(t *testing.T) {
	all := suggestions(t)
	if len(all) < 50 {
		t.Fatalf("found only %d commands", len(all))
	}
	for _, s := range all {
		line := text.Command("underlay " + strings.Join(s.words, " "))
		if !s.whole {
			cmd, flags, err := NewRootCommand().Find(s.words)
			if err != nil || slices.ContainsFunc(flags, func(flag string) bool { return cmd.Flag(strings.TrimPrefix(flag, "--")) == nil }) {
				t.Errorf("%s: %s: no such command or flag", s.place, line)
			}
			continue
		}
		for _, line := range []text.Command{line, userFlags.Suggest(line)} {
			if err := accept(line.Words()[1:]); err != nil {
				t.Errorf("%s: %s: %v", s.place, line, err)
			}
		}
	}
}

// A command that takes a flag for the cluster or the cloud gets it when it is suggested.
func TestSuggestedCommands_ReachSameCluster(t *testing.T) {
	for _, name := range []string{"status", "explain", "verify", "plan", "handover", "migrate", "cleanup --orphans"} {
		cmd, _, err := NewRootCommand().Find(strings.Fields(name))
		if err != nil {
			t.Fatal(err)
		}
		words := userFlags.Suggest(text.Command("underlay " + name)).Words()
		for _, flag := range []string{"kubeconfig", "context", "cloud-config", "os-cloud", "controller-manager", "cluster-name"} {
			if cmd.Flag(flag) != nil && !slices.Contains(words, "--"+flag) {
				t.Errorf("%v lacks --%s", words, flag)
			}
		}
		if err := accept(words[1:]); err != nil || cmd.Flag("context") == nil {
			t.Errorf("%v: %v", words, err)
		}
	}
}
