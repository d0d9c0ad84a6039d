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

// checkPublishable finds what would stop a publication, before the minutes of compiling.
func (r *release) checkPublishable(ctx context.Context, architectures []string) error {
	if len(architectures) == 0 {
		return errors.New("the charts would have no images: add linux/amd64 or linux/arm64 to PLATFORMS")
	}
	if err := r.checkPush(r.ref(oci.ControllerName), r.ref(oci.DriverName)); err != nil {
		return err
	}
	if err := r.placeCharts(); err != nil {
		return err
	}
	for _, architecture := range architectures {
		if _, err := oci.FetchDebian(ctx, r.sources, architecture); err != nil {
			return err
		}
	}
	return nil
}

// placeCharts puts the charts beside the images if the registry takes them only there.
func (r *release) placeCharts() error {
	inFolder := r.checkPush(r.chartRef(controllerChart), r.chartRef(driverChart))
	if !oci.IsRefusal(inFolder) {
		return inFolder
	}
	r.flat = true
	if r.checkPush(r.chartRef(controllerChart), r.chartRef(driverChart)) != nil {
		return inFolder
	}
	fmt.Fprintf(os.Stderr, "Note: the registry refuses %s/%s/NAME, so the charts go to %s.\n", r.registry, chartFolder, r.chartRepository("NAME"))
	return nil
}

// checkPush returns an error unless the registry takes each of the names.
func (r *release) checkPush(refs ...string) error {
	for _, ref := range refs {
		target, err := oci.NewTarget(ref, r.insecure)
		if err != nil {
			return err
		}
		if err := target.Check(); err != nil {
			return fmt.Errorf("%w\nLog in with docker login or podman login; for plain HTTP add RELEASE_FLAGS=-insecure", err)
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
	install := func(release, chart, values string) string {
		return fmt.Sprintf("helm -n kube-system upgrade --install %s oci://%s --version %s -f %s", release, r.chartRepository(chart), r.chartVersion(), values)
	}
	return strings.Join([]string{
		"",
		"### Install",
		"",
		"The last two commands are for Cinder volumes only. To upgrade, run only the `helm` commands, with your existing values files.",
		"",
		"```",
		"kubectl -n kube-system create secret generic cloud-config --from-file=cloud.conf",
		"echo 'cluster: {name: kubernetes}' > values.yaml",
		install("openstack-ccm", controllerChart, "values.yaml"),
		"echo 'secret: {enabled: true}' > csi-values.yaml",
		install("cinder-csi", driverChart, "csi-values.yaml"),
		"```",
		"",
		fmt.Sprintf("The images are `%s` and `%s`.", r.ref(oci.ControllerName), r.ref(oci.DriverName)),
		"The tool is in the archives `underlay-*.tar.gz`; `sha256sum --check --ignore-missing " + checksumsName + "` checks them.",
		"",
	}, "\n")
}
