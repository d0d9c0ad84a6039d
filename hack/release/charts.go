package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"underlay/hack/oci"
)

// The names of the charts.
const (
	controllerChart = "openstack-cloud-controller-manager"
	driverChart     = "openstack-cinder-csi"
)

// versions are the lines of a Chart.yaml with the chart's version and that of its image.
var versions = regexp.MustCompile(`(?m)^(version|appVersion):.*$`)

// charts packages the release's charts in a folder as `helm package` does, with the release's
// version, and with its registry in place of the example's.
func (r *release) charts(folder string) error {
	found, err := filepath.Glob(filepath.Join(folder, "*", "Chart.yaml"))
	if err != nil {
		return err
	}
	for _, description := range found {
		chart := filepath.Dir(description)
		name := filepath.Base(chart)
		if !r.hasChart(name) {
			continue
		}
		files, err := r.chart(chart)
		if err != nil {
			return err
		}
		archiveName := fmt.Sprintf("%s-%s.tgz", name, r.chartVersion())
		if err := r.archive(archiveName, name, files); err != nil {
			return err
		}
		archive, err := os.ReadFile(filepath.Join(r.out, archiveName))
		if err != nil {
			return err
		}
		metadata := slices.IndexFunc(files, func(f file) bool { return f.name == "Chart.yaml" })
		r.packaged[name] = oci.Chart{Metadata: files[metadata].content, Archive: archive}
	}
	return nil
}

// chartVersion is without the v, which Helm's own commands take for no version.
func (r *release) chartVersion() string { return strings.TrimPrefix(r.version, "v") }

// chart reads the files of a chart but hidden ones.
func (r *release) chart(folder string) ([]file, error) {
	var files []file
	err := fs.WalkDir(os.DirFS(folder), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name != "." && strings.HasPrefix(entry.Name(), ".") && entry.IsDir():
			return fs.SkipDir
		case entry.IsDir() || strings.HasPrefix(entry.Name(), "."):
			return nil
		}
		content, err := os.ReadFile(filepath.Join(folder, name))
		if err != nil {
			return err
		}
		content = bytes.ReplaceAll(content, []byte(oci.ExampleRegistry), []byte(r.registry))
		if name == "Chart.yaml" {
			content = versions.ReplaceAllFunc(content, func(line []byte) []byte {
				if bytes.HasPrefix(line, []byte("appVersion")) {
					return []byte("appVersion: " + r.version)
				}
				return []byte("version: " + r.chartVersion())
			})
		}
		files = append(files, file{name: name, content: content, mode: 0o644})
		return nil
	})
	return files, err
}
