package main

import (
	"context"
	"fmt"
	"path/filepath"

	"underlay/hack/oci"
)

// images writes the images, each for every architecture that it can be built for, and for all of them.
func (r *release) images(ctx context.Context, architectures []string) error {
	var controllers, drivers []oci.Image
	for _, architecture := range architectures {
		if r.wants(oci.ControllerName) {
			controllers = append(controllers, oci.Controller(r.ref(oci.ControllerName), r.binary("linux", architecture, oci.ControllerName), architecture))
		}
		if debian := r.packages.Found[architecture]; debian != nil {
			driver, err := debian.Driver(r.ref(oci.DriverName), r.binary("linux", architecture, oci.DriverName))
			if err != nil {
				return err
			}
			drivers = append(drivers, driver)
		}
	}
	if err := r.image(ctx, oci.ControllerName, controllers); err != nil {
		return err
	}
	return r.image(ctx, oci.DriverName, drivers)
}

func (r *release) ref(name string) string { return r.registry + "/" + name + ":" + r.version }

// image writes an archive for each architecture, which every tool loads, and one for
// all of them, from which a registry gets an image for several platforms.
func (r *release) image(ctx context.Context, name string, images []oci.Image) (err error) {
	if len(images) == 0 {
		return nil
	}
	for i := range images {
		if images[i], err = oci.Licensed(ctx, images[i]); err != nil {
			return err
		}
	}
	r.built[name] = images
	for _, image := range images {
		if err := r.writeImage(fmt.Sprintf("%s-%s-image-linux-%s.tar", name, r.version, image.Architecture), image); err != nil {
			return err
		}
	}
	return r.writeImage(fmt.Sprintf("%s-%s-image.tar", name, r.version), images...)
}

func (r *release) writeImage(name string, images ...oci.Image) error {
	if err := oci.WriteFile(filepath.Join(r.out, name), images...); err != nil {
		return err
	}
	r.wrote(name)
	return nil
}
