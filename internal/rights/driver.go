package rights

// Driver returns the rights of the CSI driver's controller and of its sidecars, which share its
// account. The node service needs none.
func Driver() []Right {
	const noVolumes, noSnapshots = "Volumes are not provisioned for new PVCs, or not deleted with their PVCs.", "Volume snapshots are not created."
	const snapshots, groups = "snapshot.storage.k8s.io", "groupsnapshot.storage.k8s.io"
	return []Right{
		{
			Name: "persistent-volumes", Feature: Volumes, Without: noVolumes,
			Rule: rule("", []string{"persistentvolumes"}, "get", "list", "watch", "create", "patch", "delete"),
		},
		{
			Name: "claims", Feature: Volumes, Without: noVolumes,
			Rule: rule("", []string{"persistentvolumeclaims"}, "get", "list", "watch", "update"),
		},
		{
			Name: "claim-status", Feature: Volumes, Without: "PVCs do not show the new size of an expanded volume.",
			Rule: rule("", []string{"persistentvolumeclaims/status"}, "patch"),
		},
		{
			Name: "users-of-volumes", Feature: Volumes, Without: noVolumes,
			Rule: rule("", []string{"nodes", "pods"}, "get", "list", "watch"),
		},
		{
			Name: "storage-classes", Feature: Volumes, Without: noVolumes,
			Rule: rule("storage.k8s.io", []string{"storageclasses", "csinodes", "volumeattributesclasses"}, "get", "list", "watch"),
		},
		{
			Name: "volume-cluster-identity", Feature: Volumes, Without: "New volumes are not marked with the cluster's ID, so underlay cleanup finds them by name only.",
			Rule: named("kube-system", rule("", []string{"namespaces"}, "get")),
		},
		{
			Name: "attachments", Feature: Volumes, Without: "Volumes are not attached to nodes.",
			Rule: rule("storage.k8s.io", []string{"volumeattachments"}, "get", "list", "watch", "patch"),
		},
		{
			Name: "attachment-status", Feature: Volumes, Without: "Pods keep waiting for volumes that are already attached.",
			Rule: rule("storage.k8s.io", []string{"volumeattachments/status"}, "patch"),
		},
		{
			Name: "volume-events", Feature: Events, Without: "Problems are not reported as events on PVCs, only in the log.",
			Rule: rule("", []string{"events"}, "list", "watch", "create", "update", "patch"),
		},
		{
			Name: "snapshots", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(snapshots, []string{"volumesnapshots"}, "get", "list", "watch", "update"),
		},
		{
			Name: "snapshot-classes", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(snapshots, []string{"volumesnapshotclasses"}, "get", "list", "watch"),
		},
		{
			Name: "snapshot-contents", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(snapshots, []string{"volumesnapshotcontents"}, "get", "list", "watch", "update", "patch"),
		},
		{
			Name: "snapshot-status", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(snapshots, []string{"volumesnapshotcontents/status"}, "update", "patch"),
		},
		{
			Name: "group-snapshot-classes", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(groups, []string{"volumegroupsnapshotclasses"}, "get", "list", "watch"),
		},
		{
			Name: "group-snapshot-contents", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(groups, []string{"volumegroupsnapshotcontents"}, "get", "list", "watch", "update", "patch"),
		},
		{
			Name: "group-snapshot-status", Feature: Snapshots, Without: noSnapshots,
			Rule: rule(groups, []string{"volumegroupsnapshotcontents/status"}, "update", "patch"),
		},
		{
			Name: "sidecar-leases", Namespace: OwnNamespace, Feature: LeaderElection, Without: noVolumes,
			Rule: rule("coordination.k8s.io", []string{"leases"}, "get", "list", "watch", "create", "update", "patch"),
		},
	}
}
