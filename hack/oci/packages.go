package oci

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// ErrUnavailable means that this machine cannot download Debian's packages: it lacks apt-get, or apt-get failed.
var ErrUnavailable = errors.New("cannot download Debian packages")

// DriverPackages are the packages of the driver's image for the architectures of a build.
type DriverPackages struct {
	// Found has the packages by architecture.
	Found map[string]*Debian
	// Missing has the reason for each other architecture.
	Missing map[string]error
}

// FetchDriverPackages calls FetchDebian for each architecture. Unavailable packages are not an error, unless the user's
// own sources provide none at all.
func FetchDriverPackages(ctx context.Context, sourcesFile string, architectures []string) (DriverPackages, error) {
	p := DriverPackages{Found: map[string]*Debian{}, Missing: map[string]error{}}
	for _, architecture := range architectures {
		debian, err := FetchDebian(ctx, sourcesFile, architecture)
		switch {
		case ctx.Err() != nil:
			return p, ctx.Err()
		case errors.Is(err, ErrUnavailable):
			p.Missing[architecture] = err
		case err != nil:
			return p, err
		default:
			p.Found[architecture] = debian
		}
	}
	triedOwnSources := sourcesFile != "" && len(DebianLacks(sourcesFile)) == 0
	if triedOwnSources && len(p.Found) == 0 && !p.Complete() {
		return p, fmt.Errorf("the sources in %s provide no packages:\n%s", sourcesFile, p.reasons())
	}
	return p, nil
}

// Complete reports whether the image can be built for every architecture.
func (p DriverPackages) Complete() bool { return len(p.Missing) == 0 }

// KeepPublished drops the found packages if their image would replace one in the registry while an architecture is
// missing. Nodes of that architecture could no longer pull the tag.
func (p DriverPackages) KeepPublished(ctx context.Context, target Target) error {
	if p.Complete() || len(p.Found) == 0 {
		return nil
	}
	exists, err := target.Exists(ctx)
	if err != nil || !exists {
		return err
	}
	for architecture := range p.Found {
		p.Missing[architecture] = errors.New("the registry already has this tag, which is not replaced by an incomplete image")
	}
	clear(p.Found)
	return nil
}

// Advice says why the image with the name ref is incomplete, and how to get it.
func (p DriverPackages) Advice(ref string) string {
	platforms := "linux/" + strings.Join(slices.Sorted(maps.Keys(p.Missing)), ", linux/")
	all := slices.AppendSeq(slices.Collect(maps.Keys(p.Found)), maps.Keys(p.Missing))
	slices.Sort(all)
	return fmt.Sprintf(`the CSI driver's image is not built for %s:
%s
You need it only for Cinder volumes. Run this command on Debian or Ubuntu with access to a Debian mirror, or build the image with a container engine:
  docker build --platform linux/%s -f manifests/image/Containerfile.csi -t %s .
See manifests/image/README.md`, platforms, p.reasons(), strings.Join(all, ",linux/"), ref)
}

// reasons returns each different reason once, indented.
func (p DriverPackages) reasons() string {
	var reasons []string
	for _, err := range p.Missing {
		reasons = append(reasons, "  "+strings.ReplaceAll(err.Error(), "\n", "\n    "))
	}
	slices.Sort(reasons)
	return strings.Join(slices.Compact(reasons), "\n")
}
