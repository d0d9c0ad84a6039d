package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"underlay/cli/connect"
	"underlay/cli/migration"
	"underlay/internal/rights"
	"underlay/internal/step"
	"underlay/internal/text"
	"underlay/pkg/config"
	"underlay/pkg/volumes/block"
)

// movePlan is what a move would do; its JSON keys are stable.
type movePlan struct {
	cluster *connect.Cluster
	// Stops are what works now and would stop. Unchecked are the reasons why there may be more.
	Stops     []string       `json:"wouldStop"`
	Unchecked []string       `json:"notChecked"`
	Parts     []*programMove `json:"parts"`
}

// The states of a part.
const (
	stateNone     = "not found"
	stateOld      = "to move"
	stateUnderway = "being moved"
	stateUnderlay = "runs Underlay"
)

// programMove is one of the two programs.
type programMove struct {
	program migration.Program
	Program string          `json:"program"`
	State   string          `json:"state"`
	Objects []*objectMove   `json:"objects"`
	Configs []checkedConfig `json:"cloudConf"`
	Cloud   *forecast       `json:"cloud,omitempty"`
	Rights  []string        `json:"rights"`
	Refused []string        `json:"refusedAfterwards"`
	Notes   []string        `json:"notes"`
	// Problems block the move. Warnings block it unless --force is given.
	Problems []string `json:"problems"`
	Warnings []string `json:"doubts"`
	// readOnlyWriters has a sentence for each workload that could no longer write to a volume.
	readOnlyWriters []string
	// refusedClasses has a sentence for each class that would give no new volumes or snapshots.
	refusedClasses []string
	// unsupported has a sentence for each workload that uses a feature that Underlay lacks.
	unsupported []string
	// unchecked describes what is removed, ignored or unreadable, so that the effect of the move is not known.
	unchecked []string
}

// objectMove is one object whose Pods run the program.
type objectMove struct {
	running *migration.Running
	change  migration.Change
	// subject lacks the missing rights.
	subject rbacv1.Subject
	missing []rights.Right
	// other is the address of the cluster that the program manages, if that is not this cluster.
	other   string
	Kind    string           `json:"kind"`
	Object  string           `json:"object"`
	State   string           `json:"state"`
	Images  []string         `json:"images"`
	Nodes   []string         `json:"nodes,omitempty"`
	Edits   []migration.Edit `json:"changes"`
	Manager string           `json:"keptBy,omitempty"`
	// Lasting describes how to make the change permanent.
	Lasting string `json:"lasting,omitempty"`
	// Back are the commands that go back where --back cannot.
	Back []string `json:"back,omitempty"`
	// Result is what --apply or --back did.
	Result string `json:"result,omitempty"`
}

// checkedConfig is one cloud.conf.
type checkedConfig struct {
	From     string           `json:"from"`
	Usable   bool             `json:"usable"`
	Problems []config.Problem `json:"problems"`
}

func (o *Options) examinePart(ctx context.Context, s *connect.Cluster, found *migration.Found, program migration.Program) (*programMove, error) {
	part := &programMove{
		program: program, Program: string(program), State: stateNone, Objects: []*objectMove{}, Configs: []checkedConfig{},
		Rights: []string{}, Refused: []string{}, Notes: []string{}, Problems: []string{}, Warnings: []string{},
	}
	workloads := o.chosen(found.Of(program))
	if len(workloads) == 0 {
		return part, o.explainAbsence(ctx, s, part)
	}
	for _, w := range workloads {
		part.Objects = append(part.Objects, o.examineObject(ctx, s, part, w))
	}
	part.State = part.state()
	part.countCandidates()
	if part.State == stateUnderlay {
		return part, nil
	}
	if image := o.image(program); image == "" {
		part.Problems = append(part.Problems, fmt.Sprintf(
			"Specify Underlay's image: %s IMAGE. There is no public image: docs/how-to/publish.md describes how to build one and push it to your registry.", imageFlag(program)))
	}
	if program == migration.Driver { // its sidecars stay, and it needs no right that they do not have
		part.examineAttachMode(ctx, s, found)
		return part, part.examineVolumes(ctx, s, found)
	}
	o.examineRights(ctx, s, part)
	return part, nil
}

// state returns the state of the object with the least progress.
func (p *programMove) state() string {
	for _, state := range []string{stateUnderway, stateOld} {
		if slices.ContainsFunc(p.Objects, func(o *objectMove) bool { return o.State == state }) {
			return state
		}
	}
	return stateUnderlay
}

// explainAbsence adds notes about a program that does not run in this cluster.
func (o *Options) explainAbsence(ctx context.Context, s *connect.Cluster, part *programMove) error {
	if part.program == migration.ControllerManager {
		named := slices.ContainsFunc(s.Nodes, func(n *v1.Node) bool { return strings.HasPrefix(n.Spec.ProviderID, "openstack://") })
		lease := &migration.Lease{Namespace: metav1.NamespaceSystem, Name: "cloud-controller-manager"}
		if holder, err := lease.Holder(ctx, s.Kubernetes); err == nil && holder != "" {
			part.Notes = append(part.Notes, "Its leader lease is held by "+holder+": it runs outside of this cluster, as with a hosted control plane. Change its image there.")
		} else if named {
			part.Notes = append(part.Notes, "The nodes have OpenStack provider IDs: it ran here earlier, or runs outside of this cluster.")
		}
		return nil
	}
	registered := s.Snapshot.CSINodes(ctx)
	if registered.Err != nil {
		return registered.Err
	}
	count := 0
	for _, node := range registered.Value {
		for _, driver := range node.Spec.Drivers {
			if driver.Name == block.DriverName {
				count++
			}
		}
	}
	if count > 0 {
		part.Notes = append(part.Notes, fmt.Sprintf("%s is registered on %s, though no Pod was found that runs it.", block.DriverName, step.Count(count, "node")))
	}
	return nil
}

// countCandidates reports a problem if several objects would run the program concurrently.
func (p *programMove) countCandidates() {
	var leading []string
	for _, o := range p.Objects {
		if p.program == migration.ControllerManager || o.Kind != migration.DaemonSet && o.running.Controls() {
			leading = append(leading, o.Kind+" "+o.Object+" ("+o.State+")")
		}
	}
	if len(leading) > 1 && p.State != stateUnderlay {
		p.Problems = append(p.Problems, "Several objects run it: "+strings.Join(leading, ", ")+
			". Choose one with --only NAMESPACE/NAME, and remove those that are not needed: only one may run.")
	}
}

func (o *Options) examineObject(ctx context.Context, s *connect.Cluster, part *programMove, w *migration.Workload) *objectMove {
	running, err := o.Target.Machine().Open(ctx, s.Kubernetes, w)
	object := &objectMove{
		running: running, Kind: w.Kind, Object: w.Meta.Namespace + "/" + w.Meta.Name, Images: w.Images(), Nodes: w.Nodes, Edits: []migration.Edit{},
	}
	object.State = stateOf(running, o.image(part.program))
	if w.OwnsFields() {
		part.Notes = append(part.Notes, fmt.Sprintf("An earlier move still owns fields of %s, so Helm 4 cannot change them. --apply and --back release them.", w))
	}
	if object.State == stateUnderlay {
		return object
	}
	if err != nil {
		part.Problems = append(part.Problems, err.Error())
		part.unchecked = append(part.unchecked, fmt.Sprintf("the flags of %s could not be read.", w))
		return object
	}
	image := cmp.Or(o.image(part.program), "IMAGE")
	if object.State == stateUnderway {
		part.Notes = append(part.Notes, fmt.Sprintf("The move of %s was interrupted. --apply resumes it, --back reverts it.", w))
		return object
	}
	more := o.examineConfig(ctx, s, part, running)
	if object.other = running.Other(ctx); object.other != "" {
		part.Warnings = append(part.Warnings, fmt.Sprintf("%s serves another cluster, %s. That cluster's objects and permissions cannot be checked from here.", w, object.other))
	}
	object.change = running.Change(image, more...)
	object.Edits = object.change.Edits
	part.Notes = append(part.Notes, object.change.Notes...)
	part.Problems = append(part.Problems, object.change.Problems...)
	part.unchecked = append(part.unchecked, object.change.Unchecked...)
	if manager := w.Manager(image); manager != nil {
		object.Manager, object.Lasting = manager.Name, string(o.Target.Suggest(text.Command(manager.Advice)))
		if manager.Reconciles {
			part.Warnings = append(part.Warnings, fmt.Sprintf("%s belongs to %s, which reverts the change immediately. To make it permanent, %s.", w, manager.Name, manager.Advice))
		}
	}
	switch {
	case w.RolloutBlockedReason != "" && w.Movable():
		part.Problems = append(part.Problems, fmt.Sprintf("%s does not replace its Pods automatically: %s. Change that first.", w, w.RolloutBlockedReason))
	case !w.Movable() && w.Kind != migration.StaticPod:
		part.Problems = append(part.Problems, fmt.Sprintf("%s cannot be changed from here: set the image in the tool or manifest that creates it.", w))
	}
	part.Notes = append(part.Notes, flagNotes(running)...)
	return object
}

// stateOf returns whether an object runs Underlay, is being migrated, or has the old image.
func stateOf(r *migration.Running, image string) string {
	switch previous := r.Previous(); {
	case previous != nil && previous.InProgress && r.Rewritten() == "":
		return stateUnderway
	case previous != nil, r.IsUnderlay(image):
		return stateUnderlay
	}
	return stateOld
}

// flagNotes returns notes about settings that behave differently in Underlay or have no effect.
func flagNotes(r *migration.Running) []string {
	var notes []string
	note := func(is bool, text string) {
		if is {
			notes = append(notes, text)
		}
	}
	note(r.Variable("OCCM_WAIT_LB_ACTIVE_STEPS") != "", "OCCM_WAIT_LB_ACTIVE_STEPS is not read: Underlay waits for a load balancer as long as Octavia works on it.")
	note(r.Variable("OS_CCM_REGIONAL") == "true", "OS_CCM_REGIONAL=true stays: provider IDs keep their region.")
	for _, name := range []string{"min-resync-period", "nodeid", "node-service-no-os-client"} {
		note(r.Program == migration.Driver && r.Settings.Given[name] != "", "--"+name+" has no effect.")
	}
	return notes
}

// examineConfig checks the cloud.conf and, once, what the controller manager would do with it. It
// returns flags that Underlay needs so that it does no more than the old one did.
func (o *Options) examineConfig(ctx context.Context, s *connect.Cluster, part *programMove, r *migration.Running) []string {
	files := r.ConfigFiles()
	if len(files) == 0 {
		if r.Controls() {
			part.Problems = append(part.Problems, fmt.Sprintf("%s has no --cloud-config.", r))
		}
		return nil
	}
	from := make([]string, len(files))
	for i, file := range files {
		from[i] = r.Where(ctx, file)
	}
	cfg, found, err := r.Config(ctx)
	checked := checkedConfig{From: strings.Join(from, " and ")}
	elsewhere, copied := (*migration.OutsideAPIError)(nil), false
	if errors.As(err, &elsewhere) && o.Target.CloudConfig != "" && part.program == migration.ControllerManager {
		cfg, found = o.Target.Machine().Load(o.Target.CloudConfig)
		r.Settings.Override(cfg, &found)
		checked.From, err, copied = o.Target.CloudConfig, nil, true
	}
	switch {
	case errors.As(err, &elsewhere) && r.Controls():
		part.Warnings = append(part.Warnings, uncheckedConfig(part.program, elsewhere))
		return nil
	case errors.As(err, &elsewhere):
		part.unchecked = append(part.unchecked, fmt.Sprintf("the cloud.conf of %s was not read: %v.", r, elsewhere))
		return nil
	case err != nil:
		part.Problems = append(part.Problems, fmt.Sprintf("%s: %v.", r, err))
		part.unchecked = append(part.unchecked, fmt.Sprintf("the cloud.conf of %s could not be read.", r))
		return nil
	}
	checked.Usable, checked.Problems = found.Err() == nil, append([]config.Problem{}, found.Problems...)
	if !slices.ContainsFunc(part.Configs, func(c checkedConfig) bool { return c.From == checked.From }) {
		part.Configs = append(part.Configs, checked)
		part.unchecked = append(part.unchecked, checked.unknownSettings()...)
		if !checked.Usable {
			part.Problems = append(part.Problems, "Correct "+checked.From+": Underlay would not start with it.")
		}
	}
	if !checked.Usable || part.Cloud != nil || !r.Controls() {
		return nil
	}
	var more []string
	if part.program == migration.ControllerManager && wouldFindRouter(cfg.Route, r.Settings) {
		more = []string{"--configure-cloud-routes=false"}
		part.Notes = append(part.Notes, "[Route] names no router, which turned pod routes off. Underlay would find the router and manage them: remove --configure-cloud-routes=false later if you want that.")
	}
	if r.Other(ctx) == "" {
		part.Cloud = o.planCloudChanges(ctx, s, r, cfg, copied, len(more) > 0)
	}
	return more
}

// wouldFindRouter reports whether Underlay would look for the router and manage pod routes with these settings.
func wouldFindRouter(route config.Route, settings migration.Settings) bool {
	namesNoRouter := route.Present && route.RouterID == "" && len(settings.AllowedClusterCIDRs()) == 0
	return namesNoRouter && len(settings.ClusterCIDRs()) > 0 && settings.RoutesOff() == ""
}

// uncheckedConfig returns how to check a cloud.conf that is on the nodes.
func uncheckedConfig(p migration.Program, e *migration.OutsideAPIError) string {
	text := "Its cloud.conf was not checked: " + e.Error() + "."
	switch {
	case e.HostPath == "":
		return text + " Check a copy: underlay config check FILE"
	case p == migration.Driver:
		return text + " Copy it from there and check it: underlay config check FILE"
	}
	return text + " Copy it from a control-plane node and pass it with --cloud-config FILE."
}

// examineRights finds what the account of the controller manager lacks for the features that it runs.
func (o *Options) examineRights(ctx context.Context, s *connect.Cluster, part *programMove) {
	for _, object := range part.Objects {
		if object.other != "" || object.State == stateUnderlay {
			continue
		}
		subject, err := object.running.Account(ctx)
		if o.Account != "" {
			subject, err = rights.User(o.Account), nil
		}
		if err != nil {
			part.Warnings = append(part.Warnings, fmt.Sprintf("Cannot determine which user %s authenticates as: %v. Run kubectl --kubeconfig FILE auth whoami on a node, and pass the name with --account.", object.running, err))
			continue
		}
		needed := object.running.Rights(part.Cloud != nil && part.Cloud.RoutesOff != "", part.Cloud != nil && part.Cloud.ServicesOff != "")
		missing, err := rights.Lacking(ctx, s.Kubernetes.AuthorizationV1().SubjectAccessReviews(), needed, subject)
		if err != nil {
			part.Notes = append(part.Notes, fmt.Sprintf("The permissions of %s could not be checked, so it is granted every permission that Underlay uses: %v.", accountName(subject), err))
			missing = needed
		}
		object.subject, object.missing = subject, missing
		for _, right := range missing {
			text := accountName(subject) + " may " + strings.Join(right.Rule.Verbs, ", ") + " " + strings.Join(right.Rule.Resources, ", ")
			if len(right.Rule.ResourceNames) > 0 {
				text += " " + strings.Join(right.Rule.ResourceNames, ", ")
			}
			part.Rights = append(part.Rights, text+". Without: "+right.Without)
		}
	}
}
