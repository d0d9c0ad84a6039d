package block_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strconv"
	"testing"

	"underlay/pkg/volumes/block"
)

func TestAttachedTo(t *testing.T) {
	v := block.Volume{Attachments: []block.Attachment{{ID: "a1", ServerID: "s1"}, {ID: "a2", ServerID: "s2"}}}
	for server, want := range map[string]string{"s1": "a1", "s2": "a2", "s3": "", "": ""} {
		if got, found := v.AttachedTo(server); got.ID != want || found != (want != "") {
			t.Errorf("%q: got %v (%v), want %q", server, got, found, want)
		}
	}
}

// Every status that is declared is listed, so that tables over all of them miss none.
func TestStatuses_Complete(t *testing.T) {
	var listed []string
	for _, s := range block.Statuses() {
		listed = append(listed, string(s))
	}
	missing(t, "volume.go", "Status", listed)
	listed = nil
	for _, s := range block.SnapshotStatuses() {
		listed = append(listed, string(s))
	}
	missing(t, "snapshot.go", "SnapshotStatus", listed)
}

// missing compares the constants of a type in a file with those that are listed.
func missing(t *testing.T, file, kind string, listed []string) {
	t.Helper()
	tree, err := parser.ParseFile(token.NewFileSet(), file, nil, 0)
	if err != nil {
		t.Fatal(err)
	}
	found := 0
	ast.Inspect(tree, func(n ast.Node) bool {
		spec, ok := n.(*ast.ValueSpec)
		if !ok || len(spec.Values) != 1 {
			return true
		}
		name, ok := spec.Type.(*ast.Ident)
		if !ok || name.Name != kind {
			return true
		}
		text, err := strconv.Unquote(spec.Values[0].(*ast.BasicLit).Value)
		if found++; err != nil || !slices.Contains(listed, text) {
			t.Errorf("%s %q is not told (%v)", kind, text, err)
		}
		return true
	})
	if found < 5 {
		t.Errorf("found only %d constants of %s", found, kind)
	}
}

func TestClusterID_NotInheritedFromABackup(t *testing.T) {
	for name, c := range map[string]struct{ backup, restoredAs, want string }{
		"created empty":                      {"", "", "id-1"},
		"restored by this driver":            {"backup", "volume", "id-1"},
		"restored by another, or by hand":    {"backup", "", ""},
		"from a backup of a restored volume": {"backup", "earlier", ""},
	} {
		v := block.Volume{ID: "volume", SourceBackupID: c.backup, Metadata: map[string]string{block.MetadataClusterID: "id-1", block.MetadataRestoredAs: c.restoredAs}}
		if got := v.ClusterID(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestIsTemporary_NotInheritedFromABackup(t *testing.T) {
	temporary := block.Volume{Description: block.TemporaryDescription, SourceSnapshotID: "snapshot"}
	restored := block.Volume{Description: block.TemporaryDescription, SourceBackupID: "backup"}
	ordinary := block.Volume{SourceSnapshotID: "snapshot"}
	if !temporary.IsTemporary() || restored.IsTemporary() || ordinary.IsTemporary() {
		t.Errorf("got %t, %t and %t, want only the first", temporary.IsTemporary(), restored.IsTemporary(), ordinary.IsTemporary())
	}
}

func TestHandedOverTo_NotInheritedFromABackup(t *testing.T) {
	metadata := map[string]string{block.MetadataHandedOverTo: "pv-original"}
	for id, want := range map[string]string{"original": "pv-original", "restored": ""} {
		if got := (block.Volume{ID: id, Metadata: metadata}).HandedOverTo(); got != want {
			t.Errorf("volume %s: got %q, want %q", id, got, want)
		}
	}
}

func TestIdleStatus(t *testing.T) {
	v := block.Volume{Status: block.StatusErrorExtending}
	if got := v.IdleStatus(); got != block.StatusAvailable {
		t.Errorf("without an attachment: got %q, want available", got)
	}
	v.Attachments = []block.Attachment{{ServerID: "s1"}}
	if got := v.IdleStatus(); got != block.StatusInUse {
		t.Errorf("with an attachment: got %q, want in-use", got)
	}
}
