package cleanup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"syscall"

	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/cli/report"
	"underlay/internal/smallfile"
)

// guard reads the kubeconfig's cluster into o.kubeCluster. It returns an error if that cluster may be the selected one
// and may still be running.
func (o *job) guard(ctx context.Context, out io.Writer, project leftovers.Project) error {
	if o.Target.Kubeconfig != "" {
		return o.guardExplicitKubeconfig(ctx, out, project)
	}
	k, uid, err := o.identify(ctx)
	if isSlow(err) {
		o.note(out, "Waiting for the login or the API server of %s.", k)
		uid, err = connect.ClusterUID(ctx, snapshotOfCluster(k.Client))
	}
	switch {
	case err == nil:
		o.kubeCluster = readKubeCluster(ctx, k.Client, uid)
		return o.checkManager(ctx, out, k, project)
	case k == nil && o.Target.Context != "":
		return fmt.Errorf("--context: %w", err)
	case clientcmd.IsEmptyConfig(err):
		return nil
	}
	o.note(out, "Cannot read the ID of %s: %v", describeKube(k), err)
	if o.Force {
		return nil
	}
	return o.guardUnidentified(ctx, out, k, err, project)
}

// describeKube describes the kubeconfig's cluster for a message. k is nil if the kubeconfig is invalid.
func describeKube(k *connect.Kube) string {
	if k == nil || k.Context == "" {
		return "the cluster in your kubeconfig"
	}
	return "the cluster of " + k.String()
}

// guardUnidentified handles the case of guard in which the cluster's ID could not be read. k is nil if the kubeconfig
// is invalid.
func (o *job) guardUnidentified(ctx context.Context, out io.Writer, k *connect.Kube, readErr error, project leftovers.Project) error {
	if o.isGone(k, readErr, project) {
		return nil
	}
	if o.Target.Context == "" {
		if len(project.Servers) == 0 && isLoginFailure(readErr) {
			return nil // The cluster cannot have a node in this project.
		}
		o.note(out, "If that cluster does not use this project, run the command again with KUBECONFIG=/dev/null.")
	} else if isUnreachable(readErr) {
		o.note(out, "If that cluster was deleted, add --force.")
	}
	life := leftovers.Lives(project)[o.selector().Key()]
	if selectedHasServers := len(project.Servers) > 0 && (life.Unread || life.Servers().Len() > 0); selectedHasServers {
		return errMayBeRunning(k, readErr)
	}
	o.kubeCluster = kubeCluster{NodesErr: readErr, ServicesErr: readErr, VolumesErr: readErr}
	if hasResponded(readErr) { // other reads may succeed
		o.kubeCluster = readKubeCluster(ctx, k.Client, "")
	}
	o.kubeCluster.Protected = true
	return nil
}

// guardExplicitKubeconfig handles the case of guard in which --kubeconfig is set. It assumes that the cluster has
// nodes.
func (o *job) guardExplicitKubeconfig(ctx context.Context, out io.Writer, project leftovers.Project) error {
	k, err := o.Target.Kube()
	if err != nil {
		return err
	}
	uid, err := connect.ClusterUID(ctx, snapshotOfCluster(k.Client))
	if err != nil {
		return o.checkUnknownCluster(out, k, err, project)
	}
	if err := o.checkOtherCluster(out, uid); err != nil {
		return err
	}
	o.kubeCluster = readKubeCluster(ctx, k.Client, uid)
	o.kubeCluster.Protected = o.ClusterID != "" && o.ClusterID != uid
	o.kubeCluster.Selected = o.ClusterID == uid
	return nil
}

// checkManager decides whether the kubeconfig's cluster is the selected one, or must be protected. For the selected
// cluster, it returns an error unless the controller manager is known to be stopped or --force is set.
func (o *job) checkManager(ctx context.Context, out io.Writer, k *connect.Kube, project leftovers.Project) error {
	uid := o.kubeCluster.UID
	if o.ClusterID != "" && o.ClusterID != uid {
		o.kubeCluster.Protected = true
		return nil
	}
	selected := o.ClusterID == uid || leftovers.NamesOnly(project, o.ClusterName, o.kubeCluster.Nodes, o.kubeCluster.Services)
	activity, managerErr := runningManager(ctx, k.Client)
	switch {
	case managerErr != nil && o.ClusterID == uid && !o.Force:
		return errMayBeRunning(k, managerErr)
	case managerErr != nil:
		o.note(out, "Warning: cannot determine whether the controller manager of %s is running: %v", k, managerErr)
		o.kubeCluster.Protected, o.kubeCluster.Selected = o.ClusterID == "", o.ClusterID == uid
	case activity == "":
		o.kubeCluster.Selected = selected
	case !selected:
		o.kubeCluster.Protected = true
	case o.Force:
		o.kubeCluster.Selected = true
		o.note(out, stillRunningWarning, uid)
	default:
		return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("cluster %s is still running\n"+
			"The controller manager of %s is active:\n%s.\n"+
			"Nothing was removed. To clean up this cluster, stop the controller manager first.\n"+
			"To remove only the resources of deleted Services, use --orphans", uid, k, activity)}
	}
	return nil
}

const stillRunningWarning = "Warning: cluster %s is still running. Until you stop its controller manager, it recreates the resources that are removed."

// errMayBeRunning returns the error that stops the cleanup after a failed read that could have shown that the selected
// cluster is running.
func errMayBeRunning(k *connect.Kube, readErr error) error {
	return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("the selected cluster may still be running: cannot read %s: %w\n"+
		"Nothing was removed. Restore access, or add --force if the controller manager\nis stopped", describeKube(k), readErr)}
}

// identify returns a client for the kubeconfig's cluster, and the cluster's ID. The client is nil if the kubeconfig is
// empty or invalid.
func (o *job) identify(ctx context.Context) (*connect.Kube, string, error) {
	k, err := o.openWithoutPrompt()
	if err != nil {
		return nil, "", err
	}
	uid, err := identifyCluster(ctx, k.Client)
	return k, uid, err
}

// openWithoutPrompt returns a client for the cluster that kubectl would use. Unlike Target.Kube, it never prompts for a
// login, because the user did not ask for this cluster and standard input is reserved for the confirmation.
func (o *job) openWithoutPrompt() (*connect.Kube, error) {
	if o.Target.Dial != nil {
		return o.Target.Kube()
	}
	rules := clientcmd.NewDefaultClientConfigLoadingRules()
	rules.ExplicitPath, rules.MigrationRules, rules.WarnIfAllMissing = o.Target.Kubeconfig, nil, false
	if err := smallfile.Check(rules.GetLoadingPrecedence()...); err != nil {
		return nil, err
	}
	loader := clientcmd.NewNonInteractiveDeferredLoadingClientConfig(rules, &clientcmd.ConfigOverrides{CurrentContext: o.Target.Context})
	raw, err := loader.RawConfig()
	if err != nil {
		return nil, err
	}
	k := &connect.Kube{Context: cmp.Or(o.Target.Context, raw.CurrentContext)}
	if k.REST, err = loader.ClientConfig(); err != nil {
		return nil, err
	}
	if k.REST.ExecProvider != nil {
		k.REST.ExecProvider.StdinUnavailable = true
	}
	k.REST.QPS = -1
	k.Client, err = kubernetes.NewForConfig(k.REST)
	return k, err
}

// checkOtherCluster is called if the cluster of --kubeconfig responds. It returns an error if that cluster may own the
// selected resources, unless --force is set.
func (o *job) checkOtherCluster(out io.Writer, uid string) error {
	switch {
	case o.selectsOnlyByID() && o.ClusterID != uid:
		return nil // a different cluster
	case o.Force:
		o.note(out, stillRunningWarning, uid)
		return nil
	default:
		return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("cluster %s is still running and may be using these resources\n"+
			"Delete its Services and stop its controllers first, or add --force.\n"+
			"To remove only the resources of deleted Services, use --orphans", uid)}
	}
}

// selectsOnlyByID reports whether the flags select resources only by cluster ID. Unlike the ID, a name or a CIDR may be
// shared with another cluster.
func (o *job) selectsOnlyByID() bool {
	byVolumeName := o.deletesData() && o.VolumeCluster != "" && o.VolumeCluster != o.ClusterID
	byNameOrCIDR := o.ByName || byVolumeName || len(o.CIDRs) > 0
	return o.ClusterID != "" && !byNameOrCIDR
}

// checkUnknownCluster is called if the ID of the cluster of --kubeconfig could not be read. It returns an error unless
// the connection is refused and the cluster counts as deleted, or --force is set. A timeout does not show that the
// cluster is deleted.
func (o *job) checkUnknownCluster(out io.Writer, k *connect.Kube, err error, project leftovers.Project) error {
	switch {
	case errors.Is(err, syscall.ECONNREFUSED) && o.isGone(k, err, project):
		o.note(out, "The cluster does not respond and is treated as deleted: %v", err)
		return nil
	case o.Force:
		o.note(out, "Warning: cannot identify the cluster or determine whether it is running: %v", err)
		return nil
	default:
		return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("the cluster may still be running: cannot read its ID: %w\n"+
			"Nothing was removed. Restore access, or add --force if the cluster was deleted", err)}
	}
}
