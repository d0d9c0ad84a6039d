package nodeconfig

import (
	"errors"
	"io/fs"
	"os"
	"path"
)

// WriteFolder writes the files below dir as they lie below / on a node, with the links that enable the units. It
// leaves other files alone, follows no link out of dir, and sets no owners.
func (n Node) WriteFolder(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()

	for _, directory := range n.Directories {
		name := "." + directory.Path
		if err := root.MkdirAll(name, 0o755); err != nil {
			return err
		}
		if err := root.Chmod(name, directory.Mode); err != nil {
			return err
		}
	}
	for _, file := range n.allFiles() {
		name := "." + file.Path
		if err := makeRoom(root, name); err != nil {
			return err
		}
		if err := root.WriteFile(name, []byte(file.Content), file.Mode); err != nil {
			return err
		}
	}
	for _, unit := range n.enabledUnits() {
		name := "." + unitFolder + "multi-user.target.wants/" + unit
		if err := makeRoom(root, name); err != nil {
			return err
		}
		if err := root.Symlink("../"+unit, name); err != nil {
			return err
		}
	}
	return nil
}

// makeRoom makes the directory of a file, and removes an earlier file, whose mode would stay.
func makeRoom(root *os.Root, name string) error {
	err := root.Remove(name)
	if errors.Is(err, fs.ErrNotExist) {
		return root.MkdirAll(path.Dir(name), 0o755)
	}
	return err
}
