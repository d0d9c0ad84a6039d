package suite

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"

	"underlay/hack/oci"
)

// Packages are the programs that this computer needs for the suite, with their Debian packages.
var Packages = map[string]string{
	"bash": "bash", "busybox": "busybox", "curl": "curl", "dropbear": "dropbear-bin", "nc.openbsd": "netcat-openbsd", "wget": "wget",
}

// files are those of an image, by path.
type files map[string]oci.File

// BuildImages writes archives to dir, under the names by which the suite's program asks for images.
// They have only what our cases use: nginx, for one, is just busybox.
func BuildImages(ctx context.Context, dir, program, agnhost string) ([]string, error) {
	refs, err := exec.CommandContext(ctx, program, "-list-images").Output()
	if err != nil {
		return nil, fmt.Errorf("list the suite's images: %w", err)
	}
	images, err := imagesByName(ctx, agnhost)
	if err != nil {
		return nil, err
	}
	var archives []string
	for _, ref := range slices.Backward(slices.Sorted(strings.FieldsSeq(string(refs)))) {
		name, _, _ := strings.Cut(path.Base(ref), ":")
		image, wanted := images[name]
		if !wanted {
			continue
		}
		if name == "agnhost" {
			delete(images, name) // it is large, and the cases use only the newest
		}
		image.Ref, image.Architecture = ref, runtime.GOARCH
		archive := filepath.Join(dir, fmt.Sprintf("suite-%d.tar", len(archives)))
		if err := image.WriteFile(archive); err != nil {
			return nil, err
		}
		archives = append(archives, archive)
	}
	return archives, nil
}

func imagesByName(ctx context.Context, agnhost string) (map[string]oci.Image, error) {
	base, err := busybox(ctx)
	if err != nil {
		return nil, err
	}
	images := map[string]oci.Image{}
	for name, programs := range map[string]map[string]string{
		"busybox": nil, "nginx": nil, "pause": nil,
		// The applets dd, nc and wget fail with flags that the suite uses, and the shell of Debian's busybox would prefer them.
		"glibc-dns-testing": {"/bin/sh": "bash", "/bin/dd": "dd"},
		"agnhost":           {"/agnhost": agnhost, "/bin/sh": "bash", "/bin/curl": "curl", "/bin/nc": "nc.openbsd", "/bin/nsenter": "nsenter", "/bin/wget": "wget"},
	} {
		content := maps.Clone(base)
		for target, program := range programs {
			if err := content.addProgram(ctx, target, program); err != nil {
				return nil, err
			}
		}
		image := oci.Image{Files: slices.Collect(maps.Values(content)), Cmd: []string{"sh", "-c", "trap exit TERM; sleep 86400 & wait"}}
		if name == "agnhost" {
			image.Entrypoint, image.Cmd = []string{"/agnhost"}, []string{"pause"}
			// GNU's wget would try for four minutes where a case expects no answer.
			image.Files = append(image.Files, oci.File{Path: "/etc/wgetrc", Content: []byte("tries = 1\n"), Mode: 0o644})
		}
		images[name] = image
	}
	return images, nil
}

// busybox returns this computer's, with a script for each applet, since our images have no links.
func busybox(ctx context.Context) (files, error) {
	applets, err := exec.CommandContext(ctx, "busybox", "--list").Output()
	if err != nil {
		return nil, fmt.Errorf("list the applets of busybox: %w", err)
	}
	texts := map[string]string{"/etc/passwd": "root:x:0:0::/:/bin/sh\n", "/etc/group": "root:x:0:\n", "/tmp/.keep": ""}
	for applet := range strings.FieldsSeq(string(applets)) {
		texts["/bin/"+applet] = "#!/bin/busybox\n"
	}
	content := files{}
	for name, text := range texts {
		content[name] = oci.File{Path: name, Content: []byte(text), Mode: 0o755}
	}
	return content, content.addProgram(ctx, "/bin/busybox", "busybox")
}

// library finds the paths in what ldd prints.
var library = regexp.MustCompile(`(/\S+) \(0x`)

// addProgram adds a program of this computer with its libraries.
func (f files) addProgram(ctx context.Context, target, program string) error {
	source, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	f[target] = oci.File{Path: target, Source: source, Mode: 0o755}
	loaded, _ := exec.CommandContext(ctx, "ldd", source).Output() // fails for a static program
	for _, match := range library.FindAllStringSubmatch(string(loaded), -1) {
		f[match[1]] = oci.File{Path: match[1], Source: match[1], Mode: 0o755}
	}
	return nil
}
