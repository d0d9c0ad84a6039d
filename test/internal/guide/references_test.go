package guide_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"underlay/test/internal/guide"
)

// readers call each function of the package with the arguments that follow its testing.TB.
var readers = map[string]func(t *testing.T, args []string){
	"Blocks":   func(t *testing.T, args []string) { guide.Blocks(t, args[0], args[1]) },
	"Block":    func(t *testing.T, args []string) { guide.Block(t, args[0], args[1], args[2]) },
	"BlocksOf": func(t *testing.T, args []string) { guide.BlocksOf(t, inTree(args[0]), args[1]) },
	"BlockOf":  func(t *testing.T, args []string) { guide.BlockOf(t, inTree(args[0]), args[1], args[2]) },
	"Code":     func(t *testing.T, args []string) { guide.Code(t, inTree(args[0]), args[1], args[2]) },
}

// inTree replaces the start of a path, which leads from some test to the top of the tree, with that for this package.
func inTree(path string) string { return filepath.Join(guide.Root, strings.TrimLeft(path, "./")) }

// TestReferences_Resolve finds every call of this package in the sources of the tests, and repeats it. Most of those tests
// need root or a cloud, so they would not notice soon that a page or a heading has changed.
func TestReferences_Resolve(t *testing.T) {
	count := 0
	for _, sources := range parseTests(t) {
		for _, call := range sources.calls {
			read, isReader := readers[call.guideFunction()]
			if !isReader {
				continue
			}
			all := sources.arguments(call)
			if len(all) == 0 {
				t.Errorf("%s: cannot find the page and the heading: pass constants, directly or through one helper", call.place)
			}
			for _, args := range all {
				count++
				t.Run(call.place, func(t *testing.T) { read(t, args) })
			}
		}
	}
	if count < 50 {
		t.Errorf("found only %d references", count)
	}
}

// call is a call of any function, within a function.
type call struct {
	*ast.CallExpr
	within *ast.FuncDecl
	place  string
}

func (c call) name() string {
	switch function := c.Fun.(type) {
	case *ast.Ident:
		return function.Name
	case *ast.SelectorExpr:
		return function.Sel.Name
	}
	return ""
}

// guideFunction returns the name of the called function if it belongs to the package guide.
func (c call) guideFunction() string {
	if selector, ok := c.Fun.(*ast.SelectorExpr); ok && isNamed(selector.X, "guide") {
		return c.name()
	}
	return ""
}

func isNamed(e ast.Expr, name string) bool {
	ident, ok := e.(*ast.Ident)
	return ok && ident.Name == name
}

// directory has the calls and the top-level constants and variables of the Go files in one directory.
type directory struct {
	calls   []call
	globals []ast.Node
}

func parseTests(t *testing.T) map[string]*directory {
	t.Helper()
	all, files := map[string]*directory{}, token.NewFileSet()
	err := filepath.WalkDir(filepath.Join(guide.Root, "test"), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" || filepath.Base(path) == "references_test.go" {
			return err
		}
		file, err := parser.ParseFile(files, path, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		dir := filepath.Dir(path)
		if all[dir] == nil {
			all[dir] = &directory{}
		}
		all[dir].add(files, file)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func (d *directory) add(files *token.FileSet, file *ast.File) {
	for _, declaration := range file.Decls {
		function, ok := declaration.(*ast.FuncDecl)
		if !ok {
			d.globals = append(d.globals, declaration)
			continue
		}
		for node := range ast.Preorder(function) {
			if found, ok := node.(*ast.CallExpr); ok {
				d.calls = append(d.calls, call{found, function, strings.TrimLeft(files.Position(found.Pos()).String(), "./")})
			}
		}
	}
}

// arguments returns each list of texts that a call can get after its first argument. If the call passes on parameters of
// its function, they come from the callers of that function. It returns nil if a text is unknown.
func (d *directory) arguments(c call) [][]string {
	if direct := d.combinations(c, nil); direct != nil {
		return direct
	}
	var all [][]string
	for _, caller := range d.calls {
		if caller.name() != c.within.Name.Name {
			continue
		}
		found := d.combinations(c, &caller)
		if found == nil {
			return nil
		}
		all = append(all, found...)
	}
	return all
}

func (d *directory) combinations(c call, caller *call) [][]string {
	all := [][]string{nil}
	for _, arg := range c.Args[1:] {
		var longer [][]string
		for _, text := range d.texts(arg, c.within, caller) {
			for _, start := range all {
				longer = append(longer, append(slices.Clone(start), text))
			}
		}
		all = longer
	}
	return all
}

// texts returns the strings that an expression in a function can stand for. Of a joined path, it returns the last part.
func (d *directory) texts(e ast.Expr, within *ast.FuncDecl, caller *call) []string {
	var parts []ast.Expr
	switch e := e.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return []string{text}
		}
	case *ast.BinaryExpr:
		parts = []ast.Expr{e.Y}
	case *ast.CallExpr:
		parts = e.Args[max(len(e.Args)-1, 0):]
	case *ast.CompositeLit:
		parts = e.Elts
	case *ast.Ident:
		if passed := passedAs(e.Name, within, caller); passed != nil {
			parts, within, caller = passed, caller.within, nil
		} else {
			parts = definition(e.Name, slices.Concat([]ast.Node{within}, d.globals))
		}
	}
	var all []string
	for _, part := range parts {
		found := d.texts(part, within, caller)
		if found == nil {
			return nil
		}
		all = append(all, found...)
	}
	return all
}

// passedAs returns what a caller passes for a parameter of a function, or nil.
func passedAs(name string, function *ast.FuncDecl, caller *call) []ast.Expr {
	if caller == nil {
		return nil
	}
	args := caller.Args
	for _, field := range function.Type.Params.List {
		_, variadic := field.Type.(*ast.Ellipsis)
		for _, parameter := range field.Names {
			switch {
			case len(args) == 0:
				return nil
			case parameter.Name != name:
				args = args[1:]
			case variadic:
				return args
			default:
				return args[:1]
			}
		}
	}
	return nil
}

// definition returns the first expression in the scopes that a name is set to or ranges over, or nil.
func definition(name string, scopes []ast.Node) []ast.Expr {
	for _, scope := range scopes {
		for node := range ast.Preorder(scope) {
			switch node := node.(type) {
			case *ast.ValueSpec:
				if len(node.Values) == 1 && node.Names[0].Name == name {
					return node.Values
				}
			case *ast.AssignStmt:
				if node.Tok == token.DEFINE && isNamed(node.Lhs[0], name) {
					return node.Rhs[:1]
				}
			case *ast.RangeStmt:
				if isNamed(node.Value, name) {
					return []ast.Expr{node.X}
				}
			}
		}
	}
	return nil
}
