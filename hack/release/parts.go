package main

import (
	"context"
	"fmt"

	"underlay/hack/oci"
)

// chartOfProgram has the chart that runs each image.
var chartOfProgram = map[string]string{oci.ControllerName: controllerChart, oci.DriverName: driverChart}

func (r *release) checkOnly() error {
	if _, known := chartOfProgram[r.only]; r.only != "" && !known {
		return fmt.Errorf("there is no image %s: ONLY is %s or %s", r.only, oci.ControllerName, oci.DriverName)
	}
	return nil
}

// wants reports whether the user asked for the image and the chart of a program.
func (r *release) wants(program string) bool { return r.only == "" || r.only == program }

// hasChart reports whether a chart is part of the release, which requires its image for every architecture.
func (r *release) hasChart(name string) bool {
	if name == driverChart && !r.packages.Complete() {
		return false
	}
	return r.only == "" || chartOfProgram[r.only] == name
}

// fetchPackages gets those of the driver's image. If they are required, a missing architecture is an error.
func (r *release) fetchPackages(ctx context.Context, architectures []string, required bool) (err error) {
	if !r.wants(oci.DriverName) {
		return nil
	}
	if r.packages, err = oci.FetchDriverPackages(ctx, r.sources, architectures); err != nil {
		return err
	}
	if required && !r.packages.Complete() {
		return fmt.Errorf("the release would be incomplete: %s", r.packages.Advice(r.ref(oci.DriverName)))
	}
	if !r.publish {
		return nil
	}
	target, err := oci.NewTarget(r.ref(oci.DriverName), r.insecure)
	if err != nil {
		return err
	}
	return r.packages.KeepPublished(ctx, target)
}

// missingParts says what the release lacks, and how to get it.
func (r *release) missingParts() string {
	return fmt.Sprintf("%s\nThe driver's chart is left out too. Once you have pushed the image, install charts/%s from the clone with csi.plugin.image.repository=%s/%s.",
		r.packages.Advice(r.ref(oci.DriverName)), driverChart, r.registry, oci.DriverName)
}
