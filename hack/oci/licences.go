package oci

import (
	"context"
	"debug/buildinfo"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const (
	docFolder = "/usr/share/doc"
	// commonLicences has the texts that the copyright files of Debian refer to.
	commonLicences = "/usr/share/common-licenses"
	// goLicences has those of the program, in a folder for each Go module.
	goLicences = "/usr/share/licenses"
)

// records returns the description and the licence of each fetched package that some of the files are from.
func (d *Debian) records(files []File) ([]File, error) {
	if d.dir == "" {
		return nil, nil
	}
	var records []File
	for _, tree := range d.packages {
		name := filepath.Base(tree)
		if slices.ContainsFunc(files, func(f File) bool { return strings.HasPrefix(f.Source, tree+"/") }) {
			copyright, found := d.copyright(tree)
			if !found {
				return nil, fmt.Errorf("the package %s has no file %s/%s/copyright", name, docFolder, name)
			}
			records = append(records,
				File{Path: "/var/lib/dpkg/status.d/" + name, Source: filepath.Join(d.dir, "controls", name), Mode: 0o644},
				File{Path: path.Join(docFolder, name, "copyright"), Source: copyright, Mode: 0o644})
		}
		texts, _ := os.ReadDir(filepath.Join(tree, commonLicences)) // only base-files has them
		for _, text := range texts {
			where := path.Join(commonLicences, text.Name())
			if source, found := d.packages.find(where); found {
				records = append(records, File{Path: where, Source: source, Mode: 0o644})
			}
		}
	}
	return records, nil
}

// copyright finds that file of a package, whose folder may be a link to that of another package.
func (d *Debian) copyright(tree string) (source string, found bool) {
	folder := path.Join(docFolder, filepath.Base(tree))
	if other, err := os.Readlink(filepath.Join(tree, folder)); err == nil {
		folder = path.Join(docFolder, path.Base(other))
	}
	return d.packages.find(path.Join(folder, "copyright"))
}

var licenceFile = regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice|patents)([.-].*)?$`)

// Licensed returns the image of a program with the licences of the Go modules that are compiled into it. It must run in
// the module that the program was built from.
func Licensed(ctx context.Context, i Image) (Image, error) {
	folders, err := moduleFolders(ctx, i.Files[0].Source)
	if err != nil {
		return i, fmt.Errorf("find the licences of %s: %w", i.Ref, err)
	}
	i.Files = slices.Clone(i.Files)
	for module, folder := range folders {
		entries, err := os.ReadDir(folder)
		if err != nil {
			return i, fmt.Errorf("find the licence of %s: %w", module, err)
		}
		for _, entry := range entries {
			if entry.Type().IsRegular() && licenceFile.MatchString(entry.Name()) {
				i.Files = append(i.Files, File{Path: path.Join(goLicences, module, entry.Name()), Source: filepath.Join(folder, entry.Name()), Mode: 0o644})
			}
		}
	}
	return i, nil
}

// moduleFolders returns the folders with the source of a Go program, by module. That of Go itself is "go".
func moduleFolders(ctx context.Context, binary string) (map[string]string, error) {
	info, err := buildinfo.ReadFile(binary)
	if err != nil {
		return nil, err
	}
	args := []string{"list", "-m", "-f", "{{.Path}} {{.Dir}}", info.Main.Path}
	for _, module := range info.Deps {
		args = append(args, module.Path)
	}
	listed, err := run(ctx, "go", args...)
	if err != nil {
		return nil, err
	}
	root, err := run(ctx, "go", "env", "GOROOT")
	folders := map[string]string{"go": strings.TrimSpace(string(root))}
	for line := range strings.Lines(string(listed)) {
		module, folder, _ := strings.Cut(strings.TrimSpace(line), " ")
		folders[module] = folder
	}
	return folders, err
}
