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
//	patch.go       writes a change into the workload, and remembers the way back there
//	rollout.go     whether the Pods of a workload run, and what keeps them from it
//	baseline.go    leader, nodes, Services and attachments, before and after
//
// Only patch.go writes to the cluster.
package migration
