package migrate

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"underlay/cli/connect"
	"underlay/cli/migration"
	"underlay/internal/text"
)

// Options are the flags of `underlay migrate`, whose help describes them.
type Options struct {
	// Target.CloudConfig is a copy of a cloud.conf that is stored on the nodes. Target.Namespace limits the objects.
	Target                    connect.Options
	ManagerImage, DriverImage string
	// Only has programs, such as ccm, and objects, as NAMESPACE/NAME.
	Only []string
	// Account is the Kubernetes user of the controller manager, where that cannot be read.
	Account            string
	Apply, Back, Force bool
	// Timeout is how long new Pods may make no progress, Watch how long everything must stay healthy afterwards.
	Timeout, Watch time.Duration
	JSON           bool
}

// partNames maps the values of --only to programs.
var partNames = map[string]migration.Program{
	"ccm": migration.ControllerManager, "controller-manager": migration.ControllerManager, string(migration.ControllerManager): migration.ControllerManager,
	"csi": migration.Driver, "csi-driver": migration.Driver, string(migration.Driver): migration.Driver,
}

// image returns Underlay's image for a program, or "" if none was given.
func (o *Options) image(p migration.Program) string {
	if p == migration.Driver {
		return o.DriverImage
	}
	return o.ManagerImage
}

// imageFlag returns the flag that sets the image of a program.
func imageFlag(p migration.Program) string {
	if p == migration.Driver {
		return "--csi-image"
	}
	return "--ccm-image"
}

// title returns the display name of a program.
func title(p migration.Program) string {
	if p == migration.Driver {
		return "CSI driver"
	}
	return "Controller manager"
}

// Check returns all that is wrong with the options.
func (o *Options) Check() error {
	var problems []error
	if o.Apply && o.Back {
		problems = append(problems, errors.New("--apply and --back are mutually exclusive"))
	}
	if o.Timeout <= 0 || o.Watch < 0 {
		problems = append(problems, errors.New("--timeout and --watch: must be more than 0"))
	}
	for _, name := range o.Only {
		if _, known := partNames[name]; !known && strings.Count(name, "/") != 1 {
			problems = append(problems, fmt.Errorf("--only: %q is neither ccm nor csi nor NAMESPACE/NAME", name))
		}
	}
	for _, image := range []string{o.ManagerImage, o.DriverImage} {
		if strings.ContainsAny(image, " \t\n") {
			problems = append(problems, fmt.Errorf("%q is not a valid image name", image))
		}
	}
	return errors.Join(problems...)
}

// wanted reports whether --only includes a program.
func (o *Options) wanted(p migration.Program) bool {
	named := false
	for _, name := range o.Only {
		program, isPart := partNames[name]
		if isPart && program == p {
			return true
		}
		named = named || isPart
	}
	return !named
}

// chosen returns the objects of --namespace that --only names, or all of them if it names none.
func (o *Options) chosen(all []*migration.Workload) []*migration.Workload {
	objects := slices.DeleteFunc(slices.Clone(o.Only), func(name string) bool { _, isPart := partNames[name]; return isPart })
	return slices.DeleteFunc(slices.Clone(all), func(w *migration.Workload) bool {
		elsewhere := o.Target.Namespace != "" && w.Meta.Namespace != o.Target.Namespace
		unnamed := len(objects) > 0 && !slices.Contains(objects, w.Meta.Namespace+"/"+w.Meta.Name)
		return elsewhere || unnamed
	})
}

// backCommand returns the command that restores the chosen objects of a program, and no others.
func (o *Options) backCommand(p migration.Program) text.Command {
	command := text.Commandf("underlay migrate --back --only %s", p)
	for _, name := range o.Only {
		if _, isPart := partNames[name]; !isPart {
			command += text.Commandf(" --only %s", name)
		}
	}
	if o.Target.Namespace != "" {
		command += text.Commandf(" -n %s", o.Target.Namespace)
	}
	return o.Target.Suggest(command)
}
