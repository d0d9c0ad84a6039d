// Package handover moves load balancers, floating IPs and volumes from an old cluster, living or lost, to the Services
// and claims of the same name in a new one. Nothing is copied: the marks change that say whose an object is.
//
// [Clients.Observe] reads both clusters and the cloud, [Plan] is pure, and [Clients.Apply] runs its steps. Each step
// leaves a state from which the next plan goes on, and in which neither cluster deletes what is moving:
//
//	a load balancer   the volumes of its namespace move first
//	                  the floating IP that it replaces is marked as kept, and its own as nobody's
//	                  one write gives it the mark of arrival (internal/owner): the old cluster lets go, the new one
//	                  prefers it to any that the Service has, and replaces its members
//	                  once it serves the new cluster, it gets the usual mark
//	a volume          the old PersistentVolume is retained, and unbound from its claim
//	                  the volume's metadata name the new cluster and its PersistentVolume
//	                  that and the claim are created
package handover
