// Package migration moves a running cluster from openstack-cloud-controller-manager and cinder-csi-plugin to Underlay
// and back, by changing the images of the existing workloads.
//
//	search.go      lists the objects that may run the two programs
//	find.go        which containers run the two programs, and what makes their Pods
//	entrypoint.go  how a container starts its program
//	flags.go       what its flags say, and which of them Underlay has
//	files.go       the files and variables that a container sees, as far as the API server has them
//	change.go      what Underlay's image needs in the workload
//	manager.go     the tool that manages the workload and would change it back
//	helm.go        the commands that take a Helm release to Underlay's chart and back
//	previous.go    the record of the way back, and whether it is still open
//	patch.go       writes a change and its record into the workload
//	rollout.go     whether the Pods of a workload run, and what keeps them from it
//	baseline.go    leader, nodes, Services and attachments, before and after
//
// Only patch.go writes to the cluster.
package migration
