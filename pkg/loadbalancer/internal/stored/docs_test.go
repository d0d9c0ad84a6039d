package stored

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"underlay/internal/lists"
	"underlay/internal/testing/releases"
)

func readPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../../../docs/developing/load-balancer-settings.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// entryRow matches a row of the page's tables of entries: the key, the field and the first release.
var entryRow = regexp.MustCompile("(?m)^\\| `([^`]+)` \\| `(\\w+)` \\| .+ \\| (\\d+\\.\\d+\\.\\d+) \\|$")

func TestPage_HasEachEntry(t *testing.T) {
	var s Settings
	names := map[any]string{}
	for declared, value := range reflect.ValueOf(&s).Elem().Fields() {
		if declared.IsExported() {
			names[value.Addr().Interface()] = declared.Name
		}
	}
	firstVersions := map[string]string{}
	for _, f := range fixtures(t) {
		for key := range Parse(f.text).entries() {
			firstVersions[key] = cmp.Or(firstVersions[key], f.version)
		}
	}
	documented := map[string]bool{}
	for _, row := range entryRow.FindAllStringSubmatch(readPage(t), -1) {
		key, name, version := row[1], row[2], row[3]
		documented[key] = true
		if fields[key] == nil || names[fields[key](&s)] != name {
			t.Errorf("%s: the page has the field %s, which does not store that entry", key, name)
		}
		isReleased := slices.ContainsFunc(writers, func(r releases.Release) bool { return r.Version == version })
		if first := firstVersions[key]; first != version && (isReleased || first != "") {
			t.Errorf("%s: the page says since %s, but its first fixture is from %q", key, version, first)
		}
	}
	for key := range fields {
		if !documented[key] {
			t.Errorf("the page has no row for the entry %s", key)
		}
	}
}

// The exported string constants are stored values and names of notes. The methods of legacy.go have a table.
func TestPage_HasEachValueAndInference(t *testing.T) {
	page := readPage(t)
	want := func(word string) {
		if !strings.Contains(page, "`"+word+"`") {
			t.Errorf("the page lacks `%s`", word)
		}
	}
	paths, _ := filepath.Glob("*.go")
	for _, path := range lists.Filter(paths, func(path string) bool { return !strings.HasSuffix(path, "_test.go") }) {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for node := range ast.Preorder(file) {
			if method, ok := node.(*ast.FuncDecl); ok && path == "legacy.go" {
				want(method.Name.Name)
			}
			if value, ok := node.(*ast.ValueSpec); ok && value.Names[0].IsExported() && len(value.Values) > 0 {
				if literal, ok := value.Values[0].(*ast.BasicLit); ok && literal.Kind == token.STRING {
					text, _ := strconv.Unquote(literal.Value)
					want(text)
				}
			}
		}
	}
}
