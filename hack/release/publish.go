package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"underlay/hack/oci"
)

// chartFolder is the path below the registry that has the charts. The controller manager's chart has the name of its
// image, and helm would take the image's tags for versions of the chart.
const chartFolder = "charts"

// chartSuffix keeps them apart on a registry that allows only ACCOUNT/NAME, as Docker Hub does.
const chartSuffix = "-chart"

// chartRepository is where helm finds a chart, without oci:// and version.
func (r *release) chartRepository(name string) string {
	if r.flat {
		return r.registry + "/" + name + chartSuffix
	}
	return r.registry + "/" + chartFolder + "/" + name
}

func (r *release) chartRef(name string) string {
	return r.chartRepository(name) + ":" + r.chartVersion()
}

// checkTag refuses a git tag that is not the version: the programs, charts and manifests would name another one.
func (r *release) checkTag(tag string) error {
	if tag == "" || tag == r.version {
		return nil
	}
	return fmt.Errorf("the tag is %s, but the version is %s: set the version in internal/version, and tag that commit", tag, r.version)
}

// checkPublishable returns an error unless the registry takes the images and the charts.
func (r *release) checkPublishable(architectures []string) error {
	if len(architectures) == 0 {
		return errors.New("the charts would have no images: add linux/amd64 or linux/arm64 to PLATFORMS")
	}
	if err := r.checkPush(r.ref); err != nil {
		return err
	}
	return r.placeCharts()
}

// placeCharts puts the charts beside the images if the registry takes them only there.
func (r *release) placeCharts() error {
	chartRef := func(program string) string { return r.chartRef(chartOfProgram[program]) }
	inFolder := r.checkPush(chartRef)
	if !oci.IsRefusal(inFolder) {
		return inFolder
	}
	r.flat = true
	if r.checkPush(chartRef) != nil {
		return inFolder
	}
	fmt.Fprintf(os.Stderr, "Note: the registry refuses %s/%s/NAME, so the charts go to %s.\n", r.registry, chartFolder, r.chartRepository("NAME"))
	return nil
}

// checkPush returns an error unless the registry takes the name that refOf gives each wanted program.
func (r *release) checkPush(refOf func(program string) string) error {
	for _, program := range []string{oci.ControllerName, oci.DriverName} {
		if !r.wants(program) {
			continue
		}
		target, err := oci.NewTarget(refOf(program), r.insecure)
		if err != nil {
			return err
		}
		if err := target.Check(); err != nil {
			return fmt.Errorf("%w\n%s; for plain HTTP add RELEASE_FLAGS=-insecure", err, oci.LoginAdvice)
		}
	}
	return nil
}

// push uploads the images before the charts, so that no chart names an image that is not there.
func (r *release) push(ctx context.Context) error {
	for _, name := range slices.Sorted(maps.Keys(r.built)) {
		target, err := oci.NewTarget(r.ref(name), r.insecure)
		if err != nil {
			return err
		}
		digest, err := target.Push(ctx, r.built[name]...)
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(os.Stdout, "%s@%s\n", r.ref(name), digest)
	}
	for _, name := range slices.Sorted(maps.Keys(r.packaged)) {
		target, err := oci.NewTarget(r.chartRef(name), r.insecure)
		if err != nil {
			return err
		}
		digest, err := target.PushChart(ctx, r.packaged[name])
		if err != nil {
			return err
		}
		_, _ = fmt.Fprintf(os.Stdout, "oci://%s@%s\n", r.chartRef(name), digest)
	}
	return nil
}

// installation is the section of the release notes that says where the release is: no page of the tree knows that.
func (r *release) installation() string {
	lines := []string{
		"",
		"### Install",
		"",
		"The archives `underlay-*.tar.gz` have the CLI, and in `manifests/examples` a `cloud.conf` and the access rules for its credential.",
		"`sha256sum --check --ignore-missing " + checksumsName + "` checks them. Store your `cloud.conf` in a Secret:",
		"",
		"```",
		"kubectl -n kube-system create secret generic cloud-config --from-file=cloud.conf",
		"```",
		"",
	}
	for _, part := range []struct{ title, program, release, file, values string }{
		{"the cloud controller manager", oci.ControllerName, "openstack-ccm", "values.yaml", "cluster: {name: kubernetes}"},
		{"the CSI driver for Cinder volumes", oci.DriverName, "cinder-csi", "csi-values.yaml", "{secret: {enabled: true}, storageClass: {createCinder: true}}"},
	} {
		chart := chartOfProgram[part.program]
		if !r.hasChart(chart) {
			continue
		}
		lines = append(lines,
			fmt.Sprintf("Install %s, whose image is `%s`:", part.title, r.ref(part.program)),
			"",
			"```",
			fmt.Sprintf("echo '%s' > %s", part.values, part.file),
			fmt.Sprintf("helm -n kube-system upgrade --install %s oci://%s --version %s -f %s", part.release, r.chartRepository(chart), r.chartVersion(), part.file),
			"```",
			"",
		)
	}
	return strings.Join(append(lines, "To upgrade, run only the `helm` commands, with your existing values files.", ""), "\n")
}
