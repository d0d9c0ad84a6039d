// Package signals declares the events and metrics of load balancers.
package signals

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/spec"
)

// The events of the controller; each says what it means.
var (
	Gone = telemetry.Event{
		Reason: "LoadBalancerGone", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "The load balancer of the Service was deleted by somebody else. It is recreated, and its floating IP is reused if it still exists.",
		Advice:  "Find out who deleted it.",
	}
	AddressChanged = telemetry.Event{
		Reason: "LoadBalancerAddressChanged", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "The load balancer was recreated, and the cloud refused its previous private or IPv6 address: another port took the address while it was free.",
		Advice:  "Give the Service's clients the new address. With `port-id`, a port of your own keeps the address between two load balancers.",
	}
	FloatingIPKept = telemetry.Event{
		Reason: "FloatingIPKept", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "The Service no longer uses a floating IP, which stays in the project although `keep-floatingip` is not `true`: the Service names the address, the address was kept earlier, or this cluster did not allocate it.",
		Advice:  "If you no longer need the address, release it with the command in the message.",
	}
	NameTaken = telemetry.Event{
		Reason: "LoadBalancerNameTaken", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Another load balancer has the name that this Service's would have, and it belongs to another cluster or to an unknown owner. It is left alone, and the Service gets its own.",
		Advice:  "Give each cluster of a project its own `--cluster-name`. If the load balancer is this cluster's, stop the controller manager, mark it with `openstack loadbalancer set --tag underlay_cluster_UID --tag underlay_unwatched ID`, with the UID of the namespace `kube-system`, write its id into the annotation `loadbalancer.openstack.org/load-balancer-id`, and start the controller manager again: the load balancer that was created for the Service in the meantime is then deleted.",
	}
	Failed = telemetry.Event{
		Reason: "LoadBalancerFailed", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Octavia reports the load balancer in ERROR, or its amphora accepts no changes. It may still forward traffic. The message reports whether Underlay [keeps it, fails it over or replaces it](../explanation/load-balancers.md#a-load-balancer-that-serves-is-kept).",
		Advice:  "The event `SyncLoadBalancerFailed` has the next step. Ask the cloud's operators for the cause, with the ID in the message.",
	}
	Replaced = telemetry.Event{
		Reason: "LoadBalancerReplaced", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "A new load balancer has taken the place of the one in the message, and open connections were closed. With a floating IP the event appears twice: the second replacement restores the private address.",
		Advice:  "If the manifests of other Services name the old load balancer in `load-balancer-id`, update them.",
	}
	NotReplaced = telemetry.Event{
		Reason: "LoadBalancerNotReplaced", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "A replacement has failed, or would not serve the Service as the present load balancer does. The present one stays in place.",
		Advice:  "Correct what the message names. Underlay retries a request until you remove the annotation `loadbalancer.openstack.org/replace`.",
	}
	ManualSettingsNoted = telemetry.Event{
		Reason: "ManualSettingsNoted", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "The load balancer comes from another controller, and has the settings in the message, which neither the Service nor `cloud.conf` names. They count as if the Service named them. Later changes in the cloud are reverted, as on any load balancer, except for restrictions of the allowed CIDRs.",
		Advice:  "To change such a setting, name it in the Service.",
	}
	AdoptionPaused = telemetry.Event{
		Reason: "LoadBalancerAdoptionPaused", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "The load balancer comes from another controller, and does not get the cluster's tag while another load balancer of the cluster is in ERROR. Octavia reconfigures the amphora for a tag, which could put this load balancer into ERROR too. It serves meanwhile, and follows its Service and the nodes.",
		Advice:  "Have the load balancer in ERROR repaired, and ask the cloud's operators if Octavia reaches the other amphorae. Underlay then goes on by itself.",
	}
	Incomplete = telemetry.Event{
		Reason: "LoadBalancerIncomplete", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Octavia reports the load balancer as ACTIVE, but has left the parts named in the message in PENDING_CREATE for more than two minutes, so they serve no traffic or run no health checks. They are deleted and created again, a health monitor together with its pool. The provider `ovn` of Wallaby and Xena does this to all parts that are created together with a load balancer; its first Yoga and Zed releases do it to health monitors, and those of `amphora` to listeners. The event also appears when a change has failed and left parts in ERROR, as with a dead amphora. Those parts are written again, and `LoadBalancerFailed` follows if that does not help.",
		Advice:  "None, unless it recurs: then ask the cloud's operators to check the provider's log for this load balancer.",
	}
	MembersRefused = telemetry.Event{
		Reason: "LoadBalancerMembersRefused", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Octavia accepts only some of the nodes or pods that should serve the Service. The message has the counts and Octavia's reason. The accepted members serve traffic, and obsolete members are still removed.",
		Advice:  "If the reason is a quota, request a higher member quota (`openstack loadbalancer quota show`), or select fewer nodes with `node-selector`. If it is a subnet, correct `member-subnet-id`.",
	}
	Unhealthy = telemetry.Event{
		Reason: "LoadBalancerUnhealthy", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "The operating status of the load balancer changed to the one in the message. DEGRADED: some members fail their health check. ERROR: all members of a pool fail it. OFFLINE: it serves no traffic.",
		Advice:  "Look at the Service's endpoints and at the nodes; with `externalTrafficPolicy: Local` nodes without a pod fail their check, so DEGRADED is not reported.",
	}
	Repaired = telemetry.Event{
		Reason: "LoadBalancerRepaired", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "Somebody else changed the load balancer in the cloud, and the change was reverted. The message lists the steps.",
		Advice:  "Change the Service instead of its load balancer.",
	}
	GroupRestored = telemetry.Event{
		Reason: "SecurityGroupRestored", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Somebody took the Service's managed security group off a port, or deleted the group or one of its rules, and Underlay put it back. In between, the load balancer may not have reached its members.",
		Advice:  "In Terraform, set `security_group_ids` on the port instead of `security_groups` on the server. Let scripts skip the groups whose names begin with `lb-sg-`.",
	}
	NotSynced = telemetry.Event{
		Reason: "SyncLoadBalancerFailed", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Something is not as the Service asks; the message has each cause. Kubernetes' service controller records this after a change of the Service, and Underlay after any other, such as one of pods, Secrets or the cloud. The condition `LoadBalancerReady` has the current cause. The parts that work are served, and follow the nodes and pods.",
		Advice:  "Correct what the message names. Underlay retries by itself, and at once when the Service changes.",
	}
	Exposed = telemetry.Event{
		Reason: "InternalServiceBesideFloatingIP", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "The Service is internal, and its load balancer has a floating IP for other Services. Where the provider can, its listeners admit only clients in the project's own subnets, the cluster's pods, and those of its source ranges that are private. Otherwise the message says that it can be reached from outside.",
		Advice:  "Give it a load balancer of its own: remove the annotation `loadbalancer.openstack.org/load-balancer-id` from it or, if it is the owner, from the others. Until then, name clients in other private networks in `loadBalancerSourceRanges`.",
	}
	CertificateReplaced = telemetry.Event{
		Reason: "CertificateReplaced", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "The certificate in a Secret named by `tls-secrets` changed, and the load balancer now serves the new one. The message lists the steps.",
		Advice:  "None.",
	}
	CertificateExpires = telemetry.Event{
		Reason: "CertificateExpires", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "The certificate that the load balancer serves expires soon, or has expired, and its Secret has no newer one that can be used. The event is recorded once per certificate, when a fifth of its lifetime or two weeks remain, whichever is less.",
		Advice:  "Renew the certificate in the Secret; with cert-manager, `kubectl describe certificate` says why it was not renewed. Where the Secret has a newer one, the event `CertificateNotUsed` says why it is not served.",
	}
	CertificateLeft = telemetry.Event{
		Reason: "CertificateLeft", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Barbican does not let the controller delete a certificate that no listener uses any more. The Service works.",
		Advice:  "Run the command in the message, and allow the credentials in cloud.conf to delete secrets: see `manifests/examples/access-rules-tls.json`.",
	}
	PodsWait = telemetry.Event{
		Reason: "PodsWaitForLoadBalancer", Type: v1.EventTypeWarning, Object: "Service",
		Meaning: "Pods with the readiness gate `loadbalancer.openstack.org/member` have been ready for more than a minute, except for the load balancer; the message says why. They count as unready until then, and a rolling update keeps the old pods.",
		Advice:  "Follow the reason in the message; `underlay explain service NAMESPACE/NAME` shows the path. Do not use the gate on pods that must become ready regardless of the load balancer.",
	}
)

// Events are all events about load balancers.
var Events = slices.Concat([]telemetry.Event{
	NotSynced, Gone, AddressChanged, FloatingIPKept, NameTaken, Failed, Replaced, NotReplaced, ManualSettingsNoted, AdoptionPaused, Incomplete,
	MembersRefused, Unhealthy, Repaired, GroupRestored, Exposed,
	CertificateReplaced, CertificateExpires, CertificateLeft, PodsWait,
}, spec.Events)
