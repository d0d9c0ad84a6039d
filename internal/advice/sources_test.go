package advice_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// notAdvice are the sources whose commands are the result that the user has requested, and not a suggestion.
var notAdvice = []string{
	"cli/commands/cleanup/", "cli/leftovers/", // the commands that delete what cleanup lists
	"cli/commands/migrate/", "cli/migration/helm.go", // the steps of a migration and of its rollback
	"cli/commands/nodeconfig/",                        // the content of generated files
	"cli/cni/", "cli/migration/allow_cluster_cidr.go", // the steps that turn a tunnel off, each shown only when it loses no traffic
	"cmd/underlay/app/", // help texts
	"internal/testing/",
}

var (
	// command matches a program and its arguments, up to the end of the clause. The first group is the text before it.
	command = regexp.MustCompile("(^|[`\n (])((?:openstack|kubectl|helm|cinder|systemctl|sysctl|ip netns|e2fsck|fsck|xfs_repair) [^`;\n|]*)")
	// harmless matches a verb that only reads, or adds an object or access.
	harmless = regexp.MustCompile(`^kubectl (\S+ \S+ )?(get|describe|logs|auth|config|create|uncordon|underlay)\b|^helm history|^sysctl [a-z]|^\w+ -n %\S+$` +
		`|^openstack .*\b(list|show|get|create|role add|router add|quota set|server (add|start|resume|unpause|unshelve|unlock))\b` +
		`|^openstack .*\bset --(enable|allowed-address|security-group)\b|^openstack port set --fixed-ip ` +
		`|^openstack router set --(route |external-gateway( %s %s)?$)`)
	// keepsVolume matches the patch that only prevents the deletion of a volume.
	keepsVolume = regexp.MustCompile(`^kubectl patch pv %s -p '\{"spec":\{"persistentVolumeReclaimPolicy":"Retain"\}\}'$`)
	// disruptive matches a verb that is not harmless, whatever else the command has.
	disruptive = regexp.MustCompile(`[ -](delete|remove|unset|reboot|reset|restart|evacuate|failover|taint|drain|cordon|patch|edit|scale|annotate|label|rollback|upgrade|disable)( |$)`)
	setsValue  = regexp.MustCompile(` set\b`)
)

// canInterrupt returns the commands in a text that are not known to be harmless. In the middle of a sentence, a program's
// name counts only with a verb that changes something.
func canInterrupt(literal string) []string {
	var found []string
	for _, match := range command.FindAllStringSubmatch(literal, -1) {
		line, _, _ := strings.Cut(match[2], ". ")
		line, _, _ = strings.Cut(line, ", ")
		inSentence := match[1] == " " || match[1] == "("
		isUnknown := !harmless.MatchString(line) && (!inSentence || setsValue.MatchString(line))
		if (disruptive.MatchString(line) || isUnknown) && !keepsVolume.MatchString(line) {
			found = append(found, line)
		}
	}
	return found
}

func TestCanInterrupt(t *testing.T) {
	for literal, want := range map[string]int{
		"kubectl -n %s get pods":                                      0,
		"openstack port set --enable %s":                              0,
		"point kubectl at it":                                         0,
		"cloud-provider-openstack did not delete it":                  0,
		"see `openstack server show a`, and then delete it":           0,
		"openstack server %s %s":                                      1,
		"openstack server migrate %s":                                 1,
		"Then run kubectl delete node a. It registers again":          1,
		"run `openstack volume set --state error a` or `cinder frob`": 2,
	} {
		if got := canInterrupt(literal); len(got) != want {
			t.Errorf("%q: got %q, want %d commands", literal, got, want)
		}
	}
}

// A command that can interrupt something must be written in the arguments of a Repair, which decides whether it is shown.
func TestSources_DisruptiveCommandsAreRepairs(t *testing.T) {
	files, repairs := token.NewFileSet(), 0
	for _, path := range productSources(t) {
		file, err := parser.ParseFile(files, filepath.Join("../..", path), nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		ast.Inspect(file, func(node ast.Node) bool {
			if call, ok := node.(*ast.CallExpr); ok && buildsRepair(call) {
				repairs++
				return false
			}
			if isManualText(node) {
				return false
			}
			literal, ok := joined(node)
			for _, line := range canInterrupt(literal) {
				t.Errorf("%s:%d: %q may interrupt something: make it an advice.Repair", path, files.Position(node.Pos()).Line, line)
			}
			return !ok || hasCall(node)
		})
	}
	t.Logf("%d repairs", repairs)
}

func productSources(t *testing.T) []string {
	t.Helper()
	var paths []string
	for _, folder := range []string{"cli", "cmd", "internal", "pkg"} {
		err := filepath.WalkDir(filepath.Join("../..", folder), func(path string, _ fs.DirEntry, err error) error {
			path = strings.TrimPrefix(filepath.ToSlash(path), "../../")
			isSource := strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "_test.go")
			if isSource && !slices.ContainsFunc(notAdvice, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
				paths = append(paths, path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return paths
}

// buildsRepair reports whether a call is a constructor or a method of Repair that takes commands.
func buildsRepair(call *ast.CallExpr) bool {
	var name string
	switch function := call.Fun.(type) {
	case *ast.SelectorExpr:
		name = function.Sel.Name
	case *ast.Ident:
		name = function.Name
	}
	return slices.Contains([]string{"NewRepair", "Requires", "FollowedBy"}, name)
}

// isManualText reports whether a node is a field of an event's declaration, which only the manual shows.
func isManualText(node ast.Node) bool {
	field, ok := node.(*ast.KeyValueExpr)
	if !ok {
		return false
	}
	key, ok := field.Key.(*ast.Ident)
	return ok && (key.Name == "Meaning" || key.Name == "Advice")
}

// joined returns the text of a string literal, or of a concatenation with %s for each other operand.
func joined(node ast.Node) (string, bool) {
	switch node := node.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(node.Value); err == nil {
			return text, true
		}
	case *ast.BinaryExpr:
		left, isLeftText := joined(node.X)
		right, isRightText := joined(node.Y)
		if node.Op == token.ADD && (isLeftText || isRightText) {
			return left + right, true
		}
	}
	return "%s", false
}

// hasCall reports whether an expression has a call, whose arguments joined does not read.
func hasCall(node ast.Node) (found bool) {
	ast.Inspect(node, func(inner ast.Node) bool {
		_, isCall := inner.(*ast.CallExpr)
		found = found || isCall
		return !found
	})
	return found
}
