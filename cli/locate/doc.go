// Package locate finds what the operator's tool has to know about a cluster: its cloud.conf, name and CIDRs, and the
// workloads of the controller manager and the CSI driver. It writes nothing, and keeps credentials in memory only.
//
// Each value comes from the first of these that has it: a flag, the controller manager in the cluster, the
// environment (OS_CLOUD or an openrc), the CSI driver in the cluster.
//
//	setup.go      the result, and the order in which it is put together
//	workloads.go  which of several workloads serves this cluster
//	cloud.go      a cloud.conf and its credentials, from a file, a Pod or the environment
//	sources.go    the sentence that says what was taken from where
//	advice.go     what to do about errors that concern every call
package locate
