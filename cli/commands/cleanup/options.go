package cleanup

import (
	"errors"
	"net/netip"
	"time"

	"github.com/google/uuid"

	"underlay/cli/connect"
	"underlay/cli/leftovers"
	"underlay/cli/report"
)

// Options are the flags of `underlay cleanup`, whose help describes them.
type Options struct {
	// Target specifies the cloud.conf or login, the kubeconfig, and the input from which the confirmation is read.
	Target connect.Options

	// These fields select what is removed. VolumeCluster is the value of the CSI driver's --cluster flag. Router is the
	// ID of the router from which the routes inside CIDRs are removed.
	ClusterID, ClusterName string
	ByName, Orphans        bool
	CIDRs                  []netip.Prefix
	Router                 string
	VolumeCluster          string
	DeleteVolumes          bool
	DeleteBackups          bool
	StrayPorts             bool
	KeepAddresses          bool

	// KeepBackups makes the default explicit. Its only effect is that --delete-backups is rejected.
	KeepBackups bool

	// Yes skips the confirmation. Force continues even if the cluster is running.
	Yes, Force bool
	// Timeout is how long the command continues without progress. A step fails after a quarter of it without progress.
	Timeout time.Duration
	JSON    bool
}

// Check validates the options. The error lists every problem, and has the exit code for invalid arguments.
func (o Options) Check() error {
	var problems []error
	problem := func(bad bool, text string) {
		if bad {
			problems = append(problems, errors.New(text))
		}
	}
	selectsVolumes := o.ClusterID != "" || o.ByName || o.VolumeCluster != ""
	touchesVolumes := o.deletesData() || o.VolumeCluster != ""
	onlyForDeletedCluster := len(o.CIDRs) > 0 || touchesVolumes || o.Force
	problem(o.ByName && o.ClusterName == "", "--by-name needs --cluster-name")
	problem(o.ClusterName != "" && !o.ByName && !o.Orphans, "cluster names are not unique: add --by-name if no other cluster in the project has this --cluster-name")
	problem(o.Router != "" && len(o.CIDRs) == 0, "--router needs --cluster-cidr")
	problem(o.DeleteVolumes && !selectsVolumes, "--delete-volumes needs --cluster-id, --by-name or --volume-cluster to select the volumes")
	problem(o.DeleteBackups && !selectsVolumes, "--delete-backups needs --cluster-id, --by-name or --volume-cluster to select the backups")
	problem(o.DeleteBackups && o.KeepBackups, "--delete-backups cannot be combined with --keep-backups")
	problem(o.ClusterID != "" && uuid.Validate(o.ClusterID) != nil,
		"--cluster-id must be the UID of the cluster's kube-system namespace, such as 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11; pass a name with --cluster-name")
	problem(!o.Orphans && o.Target.Manager != "", "--controller-manager needs --orphans")
	problem(o.Orphans && onlyForDeletedCluster, "--orphans cannot be combined with --cluster-cidr, --volume-cluster, --delete-volumes, --delete-backups or --force")
	problem(o.Timeout <= 0, "--timeout: must be greater than 0")
	return Invalid(errors.Join(problems...))
}

// Invalid gives an error the exit code of invalid arguments. It returns nil for nil.
func Invalid(err error) error {
	if err == nil {
		return nil
	}
	return &report.ExitError{Code: exitRemaining, Err: err}
}

func (o Options) selector() leftovers.Selector {
	return leftovers.Selector{UID: o.ClusterID, Name: o.ClusterName}
}

func (o Options) deletesData() bool { return o.DeleteVolumes || o.DeleteBackups }

func (o Options) selectsNothing() bool {
	selectsCluster := o.selector() != leftovers.Selector{} || o.VolumeCluster != ""
	return !selectsCluster && len(o.CIDRs) == 0 && !o.StrayPorts
}

// runningCluster returns the connection options for the cluster that --orphans examines. If both --cloud-config and
// --kubeconfig are set, only the flags are used.
func (o Options) runningCluster() connect.Options {
	target := o.Target
	target.ClusterName = o.ClusterName
	if target.CloudConfig != "" && target.Kubeconfig != "" {
		target.FlagsOnly, target.Stderr = true, nil
	}
	return target
}
