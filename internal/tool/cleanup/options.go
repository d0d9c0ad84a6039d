package cleanup

import (
	"errors"
	"net/netip"
	"time"

	"github.com/google/uuid"

	"underlay/internal/tool/connect"
	"underlay/internal/tool/report"
	"underlay/pkg/loadbalancer/leftovers"
)

// Options are the flags of `underlay cleanup`, whose help describes them.
type Options struct {
	// Target has the cloud.conf or the login, the cluster at hand and the input for the confirmation.
	Target connect.Options

	// These select what is removed. VolumeCluster is the CSI driver's --cluster; Router has the routes inside CIDRs.
	ClusterID, ClusterName string
	ByName, Orphans        bool
	CIDRs                  []netip.Prefix
	Router                 string
	VolumeCluster          string
	DeleteVolumes          bool
	DeleteBackups          bool
	StrayPorts             bool
	KeepAddresses          bool

	// KeepBackups is the default. It is accepted for older scripts.
	KeepBackups bool

	// Yes removes without asking. Force goes on although the cluster runs.
	Yes, Force bool
	// Timeout bounds the run, and a quarter of it each step.
	Timeout time.Duration
	JSON    bool
}

// Check returns all that is wrong with the options, with the exit code for it.
func (o Options) Check() error {
	var problems []error
	problem := func(bad bool, text string) {
		if bad {
			problems = append(problems, errors.New(text))
		}
	}
	selectsVolumes := o.ClusterID != "" || o.ByName || o.VolumeCluster != ""
	touchesVolumes := o.deletesData() || o.VolumeCluster != ""
	onlyForDeadCluster := len(o.CIDRs) > 0 || touchesVolumes || o.Force
	problem(o.ByName && o.ClusterName == "", "--by-name needs --cluster-name")
	problem(o.ClusterName != "" && !o.ByName && !o.Orphans, "cluster names are not unique: add --by-name if no other cluster in the project has this --cluster-name")
	problem(o.Router != "" && len(o.CIDRs) == 0, "--router needs --cluster-cidr")
	problem(o.DeleteVolumes && !selectsVolumes, "--delete-volumes needs --cluster-id, --by-name or --volume-cluster to select the volumes")
	problem(o.DeleteBackups && !selectsVolumes, "--delete-backups needs --cluster-id, --by-name or --volume-cluster to select the backups")
	problem(o.DeleteBackups && o.KeepBackups, "--delete-backups cannot be combined with --keep-backups")
	problem(o.ClusterID != "" && uuid.Validate(o.ClusterID) != nil,
		"--cluster-id must be the UID of the cluster's kube-system namespace, such as 0b6e8b0e-5f0a-4f0b-9f52-3f4a6f6f2f11; pass a name with --cluster-name")
	problem(!o.Orphans && o.Target.Manager != "", "--controller-manager needs --orphans")
	problem(o.Orphans && onlyForDeadCluster, "--orphans cannot be combined with --cluster-cidr, --volume-cluster, --delete-volumes, --delete-backups or --force")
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

// runningCluster returns where the cluster of --orphans is. With both files given, nothing is taken from elsewhere.
func (o Options) runningCluster() connect.Options {
	target := o.Target
	target.ClusterName = o.ClusterName
	if target.CloudConfig != "" && target.Kubeconfig != "" {
		target.FlagsOnly, target.Stderr = true, nil
	}
	return target
}
