package manifests_test

import (
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	cloudproviderapi "k8s.io/cloud-provider/api"
	scheduling "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/component-helpers/scheduling/corev1/nodeaffinity"
	"k8s.io/klog/v2"

	ccm "underlay/cmd/openstack-cloud-controller-manager/app"
)

var podBases = []string{"daemonset", "static-pod"}

// TestFlagsExist: a flag that the command does not know ends it at once.
func TestFlagsExist(t *testing.T) {
	known := ccm.NewCommand(nil).Flags()
	for _, base := range podBases {
		t.Run(base, func(t *testing.T) {
			spec := pod(t, base)
			args := spec.Containers[0].Args
			if len(args) < 4 {
				t.Fatalf("only %d args", len(args))
			}
			for _, arg := range args {
				name, value, hasValue := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
				flag := known.Lookup(name)
				if flag == nil || !hasValue {
					t.Errorf("%s: no such flag, or no value", arg)
					continue
				}
				if strings.Contains(value, "$(") {
					continue // from the environment; TestRights_Sufficient runs it
				}
				if err := flag.Value.Set(value); err != nil {
					t.Errorf("%s: %v", arg, err)
				}
			}
		})
	}
}

// TestPods_Hardened holds the pods to the "restricted" Pod Security Standard,
// except for the network and the one folder of a static pod.
func TestPods_Hardened(t *testing.T) {
	for _, base := range podBases {
		t.Run(base, func(t *testing.T) {
			spec := pod(t, base)
			s := spec.SecurityContext
			if s == nil || s.RunAsNonRoot == nil || !*s.RunAsNonRoot || s.RunAsUser == nil || *s.RunAsUser == 0 {
				t.Error("may run as root")
			}
			if s.SeccompProfile == nil || s.SeccompProfile.Type != v1.SeccompProfileTypeRuntimeDefault {
				t.Error("no seccomp profile")
			}
			if spec.HostPID || spec.HostIPC {
				t.Error("shares more than the network with the host")
			}
			for _, c := range spec.Containers {
				closedContainer(t, c)
			}
			for _, volume := range spec.Volumes {
				if volume.HostPath != nil && base != "static-pod" {
					t.Errorf("volume %s: %s of the host", volume.Name, volume.HostPath.Path)
				}
			}
		})
	}
}

func closedContainer(t *testing.T, c v1.Container) {
	t.Helper()
	s := c.SecurityContext
	if s == nil || s.AllowPrivilegeEscalation == nil || *s.AllowPrivilegeEscalation {
		t.Error("privileges may grow")
	}
	if s.ReadOnlyRootFilesystem == nil || !*s.ReadOnlyRootFilesystem {
		t.Error("the root filesystem is writable")
	}
	if s.Capabilities == nil || len(s.Capabilities.Drop) != 1 || s.Capabilities.Drop[0] != "ALL" || len(s.Capabilities.Add) != 0 {
		t.Error("has capabilities")
	}
	for _, mount := range c.VolumeMounts {
		if !mount.ReadOnly {
			t.Errorf("%s is writable", mount.MountPath)
		}
		if mount.SubPath != "" {
			t.Errorf("%s: a subPath never follows a changed Secret", mount.MountPath)
		}
	}
}

// TestContainers_LogIsTerminationMessage: the status of a pod then says why its program exited, such as a wrong flag.
// test/install/charts compares the charts with these manifests.
func TestContainers_LogIsTerminationMessage(t *testing.T) {
	pods := []v1.PodSpec{pod(t, "daemonset"), pod(t, "static-pod")}
	for _, object := range render(t, "csi") {
		switch workload := object.(type) {
		case *appsv1.Deployment:
			pods = append(pods, workload.Spec.Template.Spec)
		case *appsv1.DaemonSet:
			pods = append(pods, workload.Spec.Template.Spec)
		}
	}
	for _, spec := range pods {
		for _, c := range slices.Concat(spec.InitContainers, spec.Containers) {
			if c.TerminationMessagePolicy != v1.TerminationMessageFallbackToLogsOnError {
				t.Errorf("%s: got %q", c.Name, c.TerminationMessagePolicy)
			}
		}
	}
}

// TestPodsStartFirst: it must run on nodes that nothing else may run on yet.
func TestPodsStartFirst(t *testing.T) {
	for _, base := range podBases {
		t.Run(base, func(t *testing.T) {
			spec := pod(t, base)
			if !spec.HostNetwork || spec.DNSPolicy != v1.DNSDefault {
				t.Error("needs the pod network that it makes, or the cluster's DNS")
			}
			if !strings.HasPrefix(spec.PriorityClassName, "system-") {
				t.Errorf("got priority class %q", spec.PriorityClassName)
			}
			if spec.TerminationGracePeriodSeconds == nil || *spec.TerminationGracePeriodSeconds < 30 {
				t.Error("too little time for a clean stop")
			}
			c := spec.Containers[0]
			probe := c.LivenessProbe
			if probe == nil || probe.HTTPGet == nil || probe.HTTPGet.Path != "/healthz" || probe.HTTPGet.Port.IntValue() != 10258 || probe.HTTPGet.Scheme != v1.URISchemeHTTPS {
				t.Errorf("got liveness probe %+v", probe)
			}
			if c.Resources.Requests.Cpu().IsZero() || c.Resources.Requests.Memory().IsZero() || c.Resources.Limits.Memory().IsZero() {
				t.Error("no resources")
			}
		})
	}
}

// TestDaemonSet_ControlPlane: it runs on control-plane nodes as distributions
// label and taint them, while they are new, and nowhere else.
func TestDaemonSet_ControlPlane(t *testing.T) {
	const label = "node-role.kubernetes.io/control-plane"
	spec := pod(t, "daemonset")
	fresh := []v1.Taint{
		{Key: cloudproviderapi.TaintExternalCloudProvider, Value: "true", Effect: v1.TaintEffectNoSchedule},
		{Key: v1.TaintNodeNetworkUnavailable, Effect: v1.TaintEffectNoSchedule},
		{Key: v1.TaintNodeNotReady, Effect: v1.TaintEffectNoSchedule},
	}
	for _, c := range []struct {
		name   string
		labels map[string]string
		taints []v1.Taint
		want   bool
	}{
		{"kubeadm", map[string]string{label: ""}, []v1.Taint{{Key: label, Effect: v1.TaintEffectNoSchedule}}, true},
		{"RKE2 and k3s", map[string]string{label: "true"}, []v1.Taint{{Key: "CriticalAddonsOnly", Value: "true", Effect: v1.TaintEffectNoExecute}}, true},
		{"RKE2 by Rancher", map[string]string{label: "true"}, []v1.Taint{
			{Key: label, Value: "true", Effect: v1.TaintEffectNoSchedule},
			{Key: "node-role.kubernetes.io/etcd", Value: "true", Effect: v1.TaintEffectNoExecute},
		}, true},
		{"network plugins", map[string]string{label: ""}, []v1.Taint{
			{Key: "node.cilium.io/agent-not-ready", Effect: v1.TaintEffectNoSchedule},
			{Key: "node.cilium.io/agent-not-ready", Value: "true", Effect: v1.TaintEffectNoExecute},
			{Key: "example.org/network-not-ready", Effect: v1.TaintEffectNoSchedule},
		}, true},
		{"back after a failover", map[string]string{label: ""}, []v1.Taint{
			{Key: v1.TaintNodeOutOfService, Value: "server-deleted", Effect: v1.TaintEffectNoExecute},
		}, true},
		{"a worker", nil, nil, false},
	} {
		node := &v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "node-1", Labels: c.labels}}
		got, err := nodeaffinity.GetRequiredNodeAffinity(&v1.Pod{Spec: spec}).Match(node)
		if err != nil || got != c.want {
			t.Errorf("%s: chosen %t, want %t: %v", c.name, got, c.want, err)
		}
		taint, refused := scheduling.FindMatchingUntoleratedTaint(klog.Background(), slices.Concat(fresh, c.taints), spec.Tolerations, nil, false)
		if refused {
			t.Errorf("%s: does not tolerate %s", c.name, taint.ToString())
		}
	}
}
