package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	v1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"

	kube "underlay/sandbox/kubernetes"
	"underlay/test/internal/sidecars"
)

const (
	driverName = "cinder.csi.openstack.org"
	zoneLabel  = "topology." + driverName + "/zone"
	// controllerUser is the ServiceAccount of the manifests. Unlike the administrator, it is subject to API Priority and Fairness.
	controllerUser = "system:serviceaccount:kube-system:csi-cinder-controller-sa"
	// patience bounds every wait.
	patience = time.Hour
)

// cluster is a real control plane with the controller pod's containers as processes. It has no kubelets and no scheduler.
type cluster struct {
	dir       string
	plane     *kube.ControlPlane
	kubectl   string
	client    kubernetes.Interface
	dynamic   dynamic.Interface
	driver    *driver
	processes []*kube.Process
}

// openCluster starts a cluster with a Node for each server of the cloud, and waits until the sidecars are leaders.
func openCluster(ctx context.Context, s settings, cloud *testCloud, dir string) (*cluster, error) {
	binaries, err := kube.Build(ctx, kube.LogProgress(os.Stderr))
	if err != nil {
		return nil, err
	}
	plane, err := kube.Start(ctx, kube.Options{Dir: filepath.Join(dir, "kubernetes"), Binaries: binaries, NoPodCIDRs: true, NodeGrace: patience})
	if err != nil {
		return nil, err
	}
	c := &cluster{dir: dir, plane: plane, kubectl: binaries[kube.Kubectl]}
	if err := c.install(ctx, s, cloud); err != nil {
		return nil, errors.Join(err, c.close())
	}
	return c, nil
}

func (c *cluster) install(ctx context.Context, s settings, cloud *testCloud) error {
	config, err := c.plane.RESTConfig()
	if err != nil {
		return err
	}
	if c.client, err = kubernetes.NewForConfig(config); err != nil {
		return err
	}
	if c.dynamic, err = dynamic.NewForConfig(config); err != nil {
		return err
	}
	if err := c.applyManifests(ctx, s.manifests); err != nil {
		return err
	}
	if err := each(len(cloud.nodes), func(i int) error { return c.addNode(ctx, nodeName(i), cloud.nodes[i]) }); err != nil {
		return fmt.Errorf("add nodes: %w", err)
	}
	return c.startController(ctx, s, cloud)
}

// applyManifests creates the snapshot CRDs and the objects of the manifests that are not workloads.
func (c *cluster) applyManifests(ctx context.Context, folder string) error {
	if err := sidecars.WriteDefinitions(ctx, c.dir); err != nil {
		return err
	}
	create := []string{"create", "--validate=false", "--filename=" + sidecars.Definitions(c.dir)}
	for _, name := range []string{"service-accounts.yaml", "cluster-role.yaml", "role.yaml", "csi-driver.yaml", "storage-classes.yaml"} {
		create = append(create, "--filename="+filepath.Join(folder, name))
	}
	for _, args := range [][]string{create, kube.AwaitDefinitions} {
		args = append(args, "--kubeconfig="+c.plane.Kubeconfig(), "--cache-dir="+c.plane.KubectlCache())
		if output, err := exec.CommandContext(ctx, c.kubectl, args...).CombinedOutput(); err != nil {
			return fmt.Errorf("kubectl %s: %w: %s", args[0], err, output)
		}
	}
	return nil
}

// addNode creates the objects that a kubelet with the node plugin would.
func (c *cluster) addNode(ctx context.Context, name, serverID string) error {
	node := &v1.Node{ObjectMeta: metav1.ObjectMeta{
		Name: name, Labels: map[string]string{zoneLabel: zone},
		Annotations: map[string]string{"volumes.kubernetes.io/controller-managed-attach-detach": "true"},
	}}
	if _, err := c.client.CoreV1().Nodes().Create(ctx, node, metav1.CreateOptions{}); err != nil {
		return err
	}
	_, err := c.client.StorageV1().CSINodes().Create(ctx, &storagev1.CSINode{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec:       storagev1.CSINodeSpec{Drivers: []storagev1.CSINodeDriver{{Name: driverName, NodeID: serverID, TopologyKeys: []string{zoneLabel}}}},
	}, metav1.CreateOptions{})
	return err
}

// startController starts the driver, its sidecars and the snapshot controller.
func (c *cluster) startController(ctx context.Context, s settings, cloud *testCloud) error {
	kubeconfig, err := c.plane.KubeconfigFor(controllerUser, "system:serviceaccounts", "system:serviceaccounts:kube-system")
	if err != nil {
		return err
	}
	cloud.kubeconfig = kubeconfig
	if c.driver, err = startDriver(ctx, s, cloud, c.dir, "controller with sidecars", "controller.yaml"); err != nil {
		return err
	}
	programs, err := sidecarArgs(s.manifests, socketIn(c.dir), kubeconfig)
	if err != nil {
		return err
	}
	for name, args := range programs {
		if err := c.start(ctx, name, args...); err != nil {
			return err
		}
	}
	// Underlay does not install the snapshot controller. It gets the rate that the manual recommends.
	if err := c.start(ctx, sidecars.SnapshotController, "--kubeconfig="+c.plane.Kubeconfig(), "--kube-api-qps=100", "--kube-api-burst=200"); err != nil {
		return err
	}
	return c.await(ctx, func() bool {
		leases, err := c.client.CoordinationV1().Leases(metav1.NamespaceSystem).List(ctx, metav1.ListOptions{LabelSelector: "!apiserver.kubernetes.io/identity"})
		// The API server refuses Pods until their ServiceAccount exists.
		_, missing := c.client.CoreV1().ServiceAccounts(metav1.NamespaceDefault).Get(ctx, "default", metav1.GetOptions{})
		return errors.Join(err, missing) == nil && len(leases.Items) >= len(programs)
	})
}

// sidecarArgs returns the arguments of each sidecar in the manifests, with the changes that it needs outside of a Pod.
func sidecarArgs(folder, socket, kubeconfig string) (map[string][]string, error) {
	containers, err := containersOf(folder, "controller.yaml")
	if err != nil {
		return nil, err
	}
	// The last value of a flag applies.
	local := []string{"--csi-address=" + socket, "--kubeconfig=" + kubeconfig, "--leader-election-namespace=" + metav1.NamespaceSystem}
	args := map[string][]string{}
	for _, sidecar := range containers[1:] {
		args[sidecar.Name] = slices.Concat(sidecar.Args, local)
	}
	return args, nil
}

func (c *cluster) start(ctx context.Context, name string, args ...string) error {
	path, err := sidecars.Binary(ctx, name, say)
	if err != nil {
		return err
	}
	process, err := kube.StartProcess(ctx, kube.ProcessSpec{
		Name: name, Path: path, Args: args, LogFile: filepath.Join(c.dir, name+".log"),
		Env: []string{"KUBECONFIG="}, // csi-provisioner prefers the variable to its flag
	})
	if err != nil {
		return err
	}
	c.processes = append(c.processes, process)
	return nil
}

// await waits until done returns true. It fails if a sidecar exits.
func (c *cluster) await(ctx context.Context, done func() bool) error {
	return wait.PollUntilContextTimeout(ctx, 100*time.Millisecond, patience, true, func(context.Context) (bool, error) {
		for _, process := range c.processes {
			if !process.Running() {
				return false, errors.Join(errors.New(process.Spec.Name+" has exited"), process.Err())
			}
		}
		return done(), nil
	})
}

func (c *cluster) close() (err error) {
	for _, process := range c.processes {
		process.Kill()
	}
	if c.driver != nil {
		err = c.driver.stop()
	}
	return errors.Join(err, c.plane.Stop())
}
