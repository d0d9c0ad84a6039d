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

	"underlay/internal/smallfile"
	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer/leftovers"
)

// guard reads the cluster at hand into o.atHand. It returns an error if that may be the selected cluster, and may run.
func (o *job) guard(ctx context.Context, out io.Writer, project leftovers.Project) error {
	if o.Target.Kubeconfig != "" {
		return o.guardNamed(ctx, out, project)
	}
	k, uid, err := o.identify(ctx)
	if isSlow(err) {
		o.note(out, "Waiting for the login or the API server of %s.", k)
		uid, err = connect.ClusterUID(ctx, snapshotOfCluster(k.Client))
	}
	switch {
	case err == nil:
		o.atHand = readClusterAtHand(ctx, k.Client, uid)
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

// describeKube names the cluster at hand. k is nil if the kubeconfig is invalid.
func describeKube(k *connect.Kube) string {
	if k == nil || k.Context == "" {
		return "the cluster in your kubeconfig"
	}
	return "the cluster of " + k.String()
}

// guardUnidentified is guard for a cluster whose ID could not be read. k is nil if the kubeconfig is invalid.
func (o *job) guardUnidentified(ctx context.Context, out io.Writer, k *connect.Kube, unread error, project leftovers.Project) error {
	if o.isGone(k, unread, project) {
		return nil
	}
	if o.Target.Context == "" {
		if len(project.Servers) == 0 && isLoginFailure(unread) {
			return nil // it has no node in this project
		}
		o.note(out, "If that cluster does not use this project, run the command again with KUBECONFIG=/dev/null.")
	} else if isUnreachable(unread) {
		o.note(out, "If that cluster was deleted, add --force.")
	}
	life := leftovers.Lives(project)[o.selector().Key()]
	if selectedHasServers := len(project.Servers) > 0 && (life.Unread || life.Servers().Len() > 0); selectedHasServers {
		return mayRun(k, unread)
	}
	o.atHand = clusterAtHand{NodesErr: unread, ServicesErr: unread, VolumesErr: unread}
	if hasResponded(unread) { // other reads may succeed
		o.atHand = readClusterAtHand(ctx, k.Client, "")
	}
	o.atHand.Stays = true
	return nil
}

// guardNamed is guard for the cluster of --kubeconfig, which is assumed to have nodes.
func (o *job) guardNamed(ctx context.Context, out io.Writer, project leftovers.Project) error {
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
	o.atHand = readClusterAtHand(ctx, k.Client, uid)
	o.atHand.Stays = o.ClusterID != "" && o.ClusterID != uid
	o.atHand.Selected = o.ClusterID == uid
	return nil
}

// checkManager decides whether the cluster at hand stays. If it is the selected one, its controller manager must be seen
// to have stopped.
func (o *job) checkManager(ctx context.Context, out io.Writer, k *connect.Kube, project leftovers.Project) error {
	uid := o.atHand.UID
	if o.ClusterID != "" && o.ClusterID != uid {
		o.atHand.Stays = true
		return nil
	}
	selected := o.ClusterID == uid || leftovers.NamesOnly(project, o.ClusterName, o.atHand.Nodes, o.atHand.Services)
	sign, unknown := runningManager(ctx, k.Client)
	switch {
	case unknown != nil && o.ClusterID == uid && !o.Force:
		return mayRun(k, unknown)
	case unknown != nil:
		o.note(out, "Warning: cannot determine whether the controller manager of %s is running: %v", k, unknown)
		o.atHand.Stays, o.atHand.Selected = o.ClusterID == "", o.ClusterID == uid
	case sign == "":
		o.atHand.Selected = selected
	case !selected:
		o.atHand.Stays = true
	case o.Force:
		o.atHand.Selected = true
		o.note(out, stillRunning, uid)
	default:
		return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("cluster %s is still running\n"+
			"The controller manager of %s is active:\n%s.\n"+
			"Nothing was removed. To clean up this cluster, stop the controller manager first.\n"+
			"To remove only the resources of deleted Services, use --orphans", uid, k, sign)}
	}
	return nil
}

const stillRunning = "Warning: cluster %s is still running. Until you stop its controller manager, it recreates the resources that are removed."

// mayRun is the refusal if a read has failed that could have shown the selected cluster running.
func mayRun(k *connect.Kube, unread error) error {
	return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("the selected cluster may still be running: cannot read %s: %w\n"+
		"Nothing was removed. Restore access, or add --force if the controller manager\nis stopped", describeKube(k), unread)}
}

// identify returns the cluster at hand and its ID. The client is nil if the kubeconfig describes none.
func (o *job) identify(ctx context.Context) (*connect.Kube, string, error) {
	k, err := o.openUnattended()
	if err != nil {
		return nil, "", err
	}
	uid, err := identifyCluster(ctx, k.Client)
	return k, uid, err
}

// openUnattended finds the cluster that kubectl would use. Unlike Target.Kube it never asks for a login: the user has not
// asked for this cluster, and standard input is for the confirmation.
func (o *job) openUnattended() (*connect.Kube, error) {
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

// checkOtherCluster returns an error if the cluster of --kubeconfig, which answers, may be the one to clean up after.
func (o *job) checkOtherCluster(out io.Writer, uid string) error {
	switch {
	case o.onlyByIdentity() && o.ClusterID != uid:
		return nil // a different cluster
	case o.Force:
		o.note(out, stillRunning, uid)
		return nil
	default:
		return &report.ExitError{Code: exitRemaining, Err: fmt.Errorf("cluster %s is still running and may be using these resources\n"+
			"Delete its Services and stop its controllers first, or add --force.\n"+
			"To remove only the resources of deleted Services, use --orphans", uid)}
	}
}

// onlyByIdentity reports whether only objects with the ID of the cluster are removed. A name or a
// CIDR may be shared with another cluster.
func (o *job) onlyByIdentity() bool {
	byVolumeName := o.deletesData() && o.VolumeCluster != "" && o.VolumeCluster != o.ClusterID
	byNameOrCIDR := o.ByName || byVolumeName || len(o.CIDRs) > 0
	return o.ClusterID != "" && !byNameOrCIDR
}

// checkUnknownCluster decides about the cluster of --kubeconfig if its ID could not be read. A timeout is not enough.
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
