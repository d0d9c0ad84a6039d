// Package signals declares the events and metrics of load balancers.
package signals

import (
	"slices"

	v1 "k8s.io/api/core/v1"

	"underlay/internal/telemetry"
	"underlay/pkg/loadbalancer/spec"
)

// These are the events that the controller records. The Meaning field documents each event.
var (
	Gone = telemetry.Event{
		Reason: "LoadBalancerGone", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.TrafficLoss,
		Meaning: "The load balancer was deleted outside Kubernetes. Underlay recreates it and reuses the floating IP if possible.",
		Advice:  "Find out who deleted it.",
	}
	AddressChanged = telemetry.Event{
		Reason: "LoadBalancerAddressChanged", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.TrafficLoss,
		Meaning: "The Service has a new address that it did not request. Its floating IP was deleted or attached to something else, " +
			"or its private or IPv6 address was unavailable when the load balancer was recreated. The message has both addresses and the cause.",
		Advice: "Update DNS records and clients, or [get the previous address back](load-balancers.md#if-the-address-is-lost).",
	}
	StatusOverwritten = telemetry.Event{
		Reason: "StatusOverwritten", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.PossibleLoss,
		Meaning: "Another controller, such as MetalLB or the ServiceLB of k3s, keeps replacing the address in the Service's status. " +
			"Underlay still maintains the load balancer, but corrects the status only every one to five minutes.",
		Advice: "[Restrict that controller to its own `loadBalancerClass`, or turn it off](../how-to/troubleshoot-load-balancers.md#another-controller-overwrites-the-status).",
	}
	FloatingIPKept = telemetry.Event{
		Reason: "FloatingIPKept", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "An unused floating IP was [not released](load-balancers.md#when-a-floating-ip-is-released), although `keep-floatingip` is not `true`.",
		Advice: "If this cluster allocated the address and you no longer need it, release it with `openstack floating ip delete ADDRESS`. " +
			"You cannot get the same address again. If this cluster did not allocate it, ask its owner.",
	}
	ClientsLimited = telemetry.Event{
		Reason: "ClientsLimited", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "An internal Service without source ranges could be reached at a public address, so Underlay [allows only internal clients](load-balancer-access.md#clients-of-internal-services).",
		Advice:  "If other clients must connect, list all clients in `spec.loadBalancerSourceRanges`. `0.0.0.0/0` and `::/0` allow everyone.",
	}
	ExternalIPsIgnored = telemetry.Event{
		Reason: "ExternalIPsIgnored", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "The Service got a new floating IP, because `spec.externalIPs` does not select one. Envoy Gateway copies `spec.addresses` of a Gateway to that field.",
		Advice:  "To use an existing floating IP, set the annotation `loadbalancer.openstack.org/load-balancer-ip`.",
	}
	AnnotationOverwritten = telemetry.Event{
		Reason: "AnnotationOverwritten", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "A manifest sets an annotation in which Underlay records the state of the load balancer, for example because it was exported from a cluster. " +
			"The next server-side apply will conflict.",
		Advice: "Remove the annotation from the manifest. To request an address, set `loadbalancer.openstack.org/load-balancer-ip`.",
	}
	NameTaken = telemetry.Event{
		Reason: "LoadBalancerNameTaken", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "A load balancer with this name belongs to another cluster or has an unknown owner, so the Service gets a new one.",
		Advice: "Use a unique `--cluster-name`. " +
			"If the load balancer belongs to this cluster, stop the cloud controller manager and run `openstack loadbalancer set --tag underlay_cluster_UID --tag underlay_unwatched ID` with the UID of `kube-system`. " +
			"Set `loadbalancer.openstack.org/load-balancer-id` to that ID and restart. Underlay then deletes the new load balancer.",
	}
	Failed = telemetry.Event{
		Reason: "LoadBalancerFailed", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.PossibleLoss,
		Meaning: "The load balancer is in ERROR or accepts no updates. It may still forward traffic.",
		Advice:  "Check `SyncLoadBalancerFailed`, and see [Troubleshooting](../how-to/troubleshoot-load-balancers.md#loadbalancerfailed-load-balancer-is-in-error).",
	}
	Replaced = telemetry.Event{
		Reason: "LoadBalancerReplaced", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "The load balancer was [replaced](../how-to/update-a-load-balancer.md#downtime). With a floating IP, this event appears twice.",
		Advice:  "None. Manifests can keep the old `load-balancer-id`.",
	}
	NotReplaced = telemetry.Event{
		Reason: "LoadBalancerNotReplaced", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.NoLoss,
		Meaning: "A replacement failed or would break the Service. The current load balancer is kept.",
		Advice:  "Fix the cause, or remove `loadbalancer.openstack.org/replace` to stop retrying.",
	}
	ManualSettingsNoted = telemetry.Event{
		Reason: "ManualSettingsNoted", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "Underlay [preserved the manual settings](../how-to/move-to-underlay.md#preserved-manual-settings) of an adopted load balancer.",
		Advice:  "Use annotations to change them.",
	}
	AdoptionPaused = telemetry.Event{
		Reason: "LoadBalancerAdoptionPaused", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "Adoption is paused while another load balancer is in ERROR, because tagging could break this one too. It still works and receives updates.",
		Advice:  "Ask your OpenStack administrator to repair the failed load balancer and check the other amphorae.",
	}
	Incomplete = telemetry.Event{
		Reason: "LoadBalancerIncomplete", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.PossibleLoss,
		Meaning: "Listeners, pools or members of an ACTIVE load balancer are in ERROR, or have been in PENDING_CREATE for over two minutes. Underlay updates or recreates them. " +
			"Known causes are a failed amphora and provider bugs from Wallaby to early Zed releases. The event also reports a QoS policy that could not be copied to a replacement.",
		Advice: "If this recurs, ask your OpenStack administrator to check the provider's log. " +
			"Set a missing QoS policy again with `openstack loadbalancer set --vip-qos-policy-id POLICY LOAD_BALANCER`.",
	}
	MembersRefused = telemetry.Event{
		Reason: "LoadBalancerMembersRefused", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.NoLoss,
		Meaning: "Octavia rejected some members. The accepted ones receive traffic, and obsolete ones are still removed.",
		Advice:  "Depending on the message, raise the member quota, narrow `node-selector` or correct `member-subnet-id`.",
	}
	Unhealthy = telemetry.Event{
		Reason: "LoadBalancerUnhealthy", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Online, Harm: telemetry.PossibleLoss,
		Meaning: "The operating status changed to DEGRADED, ERROR or OFFLINE. DEGRADED is expected with `externalTrafficPolicy: Local` and is not reported then.",
		Advice:  "[Check the members](../how-to/troubleshoot-load-balancers.md#loadbalancerunhealthy-degraded-or-error).",
	}
	Repaired = telemetry.Event{
		Reason: "LoadBalancerRepaired", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "Underlay reverted a manual change to the load balancer.",
		Advice:  "Change the Service instead of its load balancer.",
	}
	RepairedRepeatedly = telemetry.Event{
		Reason: "LoadBalancerRepairedRepeatedly", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.TrafficLoss,
		Meaning: "Underlay has reverted external changes to the Service's resources in OpenStack at least three times in three hours. Each change can interrupt traffic until it is reverted.",
		Advice:  "Find the tool that makes the changes, and exclude the cluster's resources from it. The `LoadBalancerRepaired` events show what it changes.",
	}
	GroupRestored = telemetry.Event{
		Reason: "SecurityGroupRestored", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.TrafficLoss,
		Meaning: "Underlay restored a managed security group or rule that was removed. Traffic may have been blocked in the meantime.",
		Advice:  "Check your [Terraform settings](../how-to/use-a-cluster-installer.md#use-your-own-terraform-configuration), and exclude `lb-sg-` groups from cleanup scripts.",
	}
	NotSynced = telemetry.Event{
		Reason: "SyncLoadBalancerFailed", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Synced, Harm: telemetry.PossibleLoss,
		Meaning: "Part of the Service's configuration could not be applied. The rest keeps working.",
		Advice:  "See [Troubleshooting load balancers](../how-to/troubleshoot-load-balancers.md).",
	}
	Exposed = telemetry.Event{
		Reason: "InternalServiceBesideFloatingIP", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Private, Harm: telemetry.NoLoss,
		Meaning: "An internal Service shares a load balancer that has a floating IP. If possible, access is limited to the project's subnets, pods and private source ranges. " +
			"Otherwise, the message says that the Service is exposed.",
		Advice: "Remove `loadbalancer.openstack.org/load-balancer-id` from this Service or, if it is the owner, from the others. " +
			"Until then, list other private clients in `loadBalancerSourceRanges`.",
	}
	CertificateReplaced = telemetry.Event{
		Reason: "CertificateReplaced", Type: v1.EventTypeNormal, Object: "Service",
		Meaning: "The load balancer now serves the updated certificate from `tls-secrets`.",
		Advice:  "None.",
	}
	CertificateExpires = telemetry.Event{
		Reason: "CertificateExpires", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.PossibleLoss,
		Meaning: "The certificate expires soon and has no usable replacement. This is reported once, when two weeks or a fifth of its lifetime remain, whichever is shorter.",
		Advice:  "Renew the certificate. If the Secret is already up to date, check for `CertificateNotUsed`.",
	}
	CertificateLeft = telemetry.Event{
		Reason: "CertificateLeft", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.Expired, Harm: telemetry.NoLoss,
		Meaning: "Underlay is not allowed to delete an unused certificate from Barbican. The Service is not affected.",
		Advice: "Add the [access rules for TLS](../how-to/create-a-credential.md#access-rules). Delete the certificate in the message with `openstack secret delete URL`, " +
			"unless you have configured another listener with it. Octavia cannot update a load balancer whose certificate is missing.",
	}
	PodsWait = telemetry.Event{
		Reason: "PodsWaitForLoadBalancer", Type: v1.EventTypeWarning, Object: "Service", Until: telemetry.PodsAdmitted, Harm: telemetry.NoLoss,
		Meaning: "Pods have waited more than a minute for the `loadbalancer.openstack.org/member` readiness gate, which blocks rolling updates.",
		Advice:  "Fix the cause in the message. Remove the gate from pods that must become ready without the load balancer.",
	}
)

// Events are all events about load balancers.
var Events = slices.Concat([]telemetry.Event{
	NotSynced, Gone, AddressChanged, StatusOverwritten, FloatingIPKept, NameTaken, Failed, Replaced, NotReplaced, ManualSettingsNoted, AdoptionPaused, Incomplete,
	MembersRefused, Unhealthy, Repaired, RepairedRepeatedly, GroupRestored, Exposed, ClientsLimited, ExternalIPsIgnored, AnnotationOverwritten,
	CertificateReplaced, CertificateExpires, CertificateLeft, PodsWait,
}, spec.Events)
