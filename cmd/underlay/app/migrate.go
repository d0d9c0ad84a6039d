package app

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"k8s.io/client-go/kubernetes"

	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/migration"
)

// migrateOptions are the flags of `underlay migrate`.
type migrateOptions struct {
	clusterOptions
	managerImage, driverImage string
	only                      []string
	account                   string
	apply, rollback, force    bool
	timeout                   time.Duration
	// steady is how long everything must stay healthy before a move is complete.
	steady time.Duration
}

// partNames maps the values of --only to programs.
var partNames = map[string]migration.Program{
	"ccm": migration.ControllerManager, "controller-manager": migration.ControllerManager, string(migration.ControllerManager): migration.ControllerManager,
	"csi": migration.Driver, "csi-driver": migration.Driver, string(migration.Driver): migration.Driver,
}

// NewMigrateCommand returns `underlay migrate`.
func NewMigrateCommand() *cobra.Command {
	o := &migrateOptions{}
	cmd := &cobra.Command{
		Use:   "migrate",
		Short: "Move a running cluster to Underlay or back by changing the images of its workloads",
		Long: `Finds openstack-cloud-controller-manager and cinder-csi-plugin in the cluster,
regardless of the names of their objects, Secrets and images. It says first
whether anything that works would stop: a node, a route, a Service or a volume.
Then it checks the cloud.conf that they mount, and lists what would change in
the objects, the cloud and the permissions. Without --apply or --back it changes
nothing.

With --apply it grants missing permissions to their accounts, in separate
Underlay roles, and changes the image in place, one object at a time. It then
verifies that the new Pods run, that one of them is the leader, and that nodes
and Services are healthy. If that fails or the command is interrupted, it
reverts the object and prints the reason. After a crash, run it again to
continue or to roll back.

With --back it restores moved objects to their previous state.

--apply requires --force if something that works would stop, or if an operator
or a GitOps tool would revert the change immediately. The command always prints
how to make the change permanent. For a static Pod, it prints the lines to
change in the manifest on the node.

Exit code: 0 nothing is left to do; 1 something could not be read, or a move
failed and was rolled back; 2 something would change, or has to be corrected
first.`,
		Example: `  underlay migrate
  underlay migrate --only ccm --apply \
    --ccm-image registry.example.org/openstack-cloud-controller-manager:v1
  underlay migrate --back`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return o.run(withoutLogs(cmd.Context()), cmd.OutOrStdout())
		},
	}
	o.kubeFlags(cmd)
	flags := cmd.Flags()
	flags.Lookup("namespace").Usage = "Move only the objects of this namespace. Default: all."
	flags.StringVar(&o.managerImage, "ccm-image", "", "Underlay's image of openstack-cloud-controller-manager.")
	flags.StringVar(&o.driverImage, "csi-image", "", "Underlay's image of cinder-csi-plugin.")
	flags.StringSliceVar(&o.only, "only", nil, "Move one part, ccm or csi, or one object, as NAMESPACE/NAME. May be repeated.")
	flags.BoolVar(&o.apply, "apply", false, "Move, instead of printing what would change.")
	flags.BoolVar(&o.rollback, "back", false, "Restore moved objects to their previous state.")
	flags.BoolVar(&o.force, "force", false, "Move even if another tool would revert the change, a check was not possible, or something that works would stop.")
	flags.StringVar(&o.cloudConfig, "cloud-config", "", "A copy of the controller manager's cloud.conf, if the file is stored on the nodes.")
	flags.StringVar(&o.osCloud, "os-cloud", "", "Read the cloud with the credentials of this cloud in clouds.yaml instead of those in cloud.conf.")
	flags.StringVar(&o.account, "account", "", "The Kubernetes user that the controller manager authenticates as, if its kubeconfig is stored on the nodes.")
	flags.DurationVar(&o.timeout, "timeout", 5*time.Minute, "Revert an object if its new Pods make no progress for this long.")
	flags.DurationVar(&o.steady, "watch", 20*time.Second, "How long everything must stay healthy before a move is complete.")
	flags.StringVarP(&o.output, "output", "o", "text", "text or json.")
	return cmd
}

// image returns Underlay's image for a program, or "" if none was given.
func (o *migrateOptions) image(p migration.Program) string {
	if p == migration.Driver {
		return o.driverImage
	}
	return o.managerImage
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

func (o *migrateOptions) checkFlags() error {
	problems := []error{o.check()}
	if o.apply && o.rollback {
		problems = append(problems, errors.New("--apply and --back are mutually exclusive"))
	}
	if o.timeout <= 0 || o.steady < 0 {
		problems = append(problems, errors.New("--timeout and --watch: must be more than 0"))
	}
	for _, name := range o.only {
		if _, known := partNames[name]; !known && strings.Count(name, "/") != 1 {
			problems = append(problems, fmt.Errorf("--only: %q is neither ccm nor csi nor NAMESPACE/NAME", name))
		}
	}
	for _, image := range []string{o.managerImage, o.driverImage} {
		if strings.ContainsAny(image, " \t\n") {
			problems = append(problems, fmt.Errorf("%q is not a valid image name", image))
		}
	}
	return errors.Join(problems...)
}

// wanted reports whether --only includes a program.
func (o *migrateOptions) wanted(p migration.Program) bool {
	named := false
	for _, name := range o.only {
		program, isPart := partNames[name]
		if isPart && program == p {
			return true
		}
		named = named || isPart
	}
	return !named
}

// chosen returns the objects of --namespace that --only names, or all of them if it names none.
func (o *migrateOptions) chosen(all []*migration.Workload) []*migration.Workload {
	objects := slices.DeleteFunc(slices.Clone(o.only), func(name string) bool { _, isPart := partNames[name]; return isPart })
	return slices.DeleteFunc(slices.Clone(all), func(w *migration.Workload) bool {
		return o.namespace != "" && w.Meta.Namespace != o.namespace || len(objects) > 0 && !slices.Contains(objects, w.Meta.Namespace+"/"+w.Meta.Name)
	})
}

// exitMigrate is the exit code if something would change or has to be corrected.
const exitMigrate = 2

func (o *migrateOptions) run(ctx context.Context, out io.Writer) error {
	if err := o.checkFlags(); err != nil {
		return err
	}
	k, err := o.target().Kube()
	if err != nil {
		return err
	}
	if _, stderr := o.streams(); k.Context != "" {
		report.Line(stderr, "Using context %s.", k.Context)
	}
	m, err := o.examine(ctx, k.Client)
	if err != nil {
		return err
	}
	switch {
	case o.rollback:
		return o.rollBack(ctx, out, m)
	case o.apply && o.output == "json":
		err = o.move(ctx, newScreen(io.Discard, true), m)
		return errors.Join(m.writeJSON(out), err)
	case o.apply:
		m.show(out, report.NewPage(out))
		s := newScreen(out, false)
		defer s.close()
		return o.move(ctx, s, m)
	case o.output == "json":
		err = m.writeJSON(out)
	default:
		p := report.NewPage(out)
		m.show(out, p)
		m.printNextStep(out, p)
	}
	if err != nil {
		return err
	}
	return m.exitError()
}

// examine finds both programs and plans the move.
func (o *migrateOptions) examine(ctx context.Context, client kubernetes.Interface) (*migrationPlan, error) {
	s := &connect.Cluster{Kubernetes: client}
	if err := s.Read(ctx); err != nil {
		return nil, err
	}
	found, err := migration.Find(ctx, client)
	if err != nil {
		return nil, err
	}
	m := &migrationPlan{cluster: s, Stops: []string{}, Unchecked: []string{}, Parts: []*migrationPart{}}
	for _, program := range []migration.Program{migration.ControllerManager, migration.Driver} {
		if !o.wanted(program) || len(o.chosen(found.Of(program))) == 0 && len(found.Of(program)) > 0 {
			continue
		}
		part, err := o.examinePart(ctx, s, found, program)
		if err != nil {
			return nil, err
		}
		m.collectStops(part)
		m.Parts = append(m.Parts, part)
	}
	if o.namespace != "" && !slices.ContainsFunc(m.Parts, func(part *migrationPart) bool { return len(part.Objects) > 0 }) {
		return nil, fmt.Errorf("namespace %s has nothing to move: leave out --namespace", o.namespace)
	}
	return m, nil
}
