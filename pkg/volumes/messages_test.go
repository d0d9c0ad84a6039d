package volumes_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// maxWords is about three short sentences. A command in backquotes counts as one word.
const maxWords = 45

var quotedCommand = regexp.MustCompile("`[^`]*`")

// TestMessages_AreShort checks each text in the driver's sources. It does not see what is joined at run time, such as a
// response of the cloud or the steps of a repair.
func TestMessages_AreShort(t *testing.T) {
	files := token.NewFileSet()
	check := func(node ast.Node) bool {
		if field, ok := node.(*ast.KeyValueExpr); ok {
			key, _ := field.Key.(*ast.Ident)
			return key == nil || key.Name != "Meaning" && key.Name != "Advice" && key.Name != "Long" // for the manual and --help
		}
		text := textOf(node)
		if words := len(strings.Fields(quotedCommand.ReplaceAllString(text, "COMMAND"))); words > maxWords {
			t.Errorf("%s: got %d words, want at most %d: %s", files.Position(node.Pos()), words, maxWords, text)
			return false
		}
		return true
	}
	for _, root := range []string{".", "../../cmd/cinder-csi-plugin"} {
		err := filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
			if err == nil {
				ast.Inspect(file, check)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// textOf returns the text of a string literal or a concatenation. Any other expression counts as one word.
func textOf(node ast.Node) string {
	switch node := node.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(node.Value)
		return text
	case *ast.BinaryExpr:
		return textOf(node.X) + textOf(node.Y)
	}
	return "VALUE"
}
