package main

import (
	"bytes"
	"io/fs"
	"os"
	"path/filepath"
)

// movePackage gives a package of a tree another folder, and changes the imports of the package.
func movePackage(tree, from, to string) error {
	if err := os.Rename(filepath.Join(tree, from), filepath.Join(tree, to)); err != nil {
		return err
	}
	before, after := []byte(`"underlay/`+from+`"`), []byte(`"underlay/`+to+`"`)
	return filepath.WalkDir(tree, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".go" {
			return err
		}
		source, err := os.ReadFile(path)
		if err != nil || !bytes.Contains(source, before) {
			return err
		}
		return os.WriteFile(path, bytes.ReplaceAll(source, before, after), 0o600)
	})
}
