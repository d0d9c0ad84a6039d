package app

import (
	"context"
	"fmt"
	"os"

	"k8s.io/client-go/kubernetes"
	appconfig "k8s.io/cloud-provider/app/config"
	"k8s.io/klog/v2"

	"underlay/pkg/cloudprovider/lease"
)

// watchLease ties all clients that are created from c.Kubeconfig afterwards to the leader lease, that of the election
// included. beforeWrite does the same for the cloud. Both results are nil if leader election is disabled.
func watchLease(c *appconfig.CompletedConfig) (holder *lease.Holder, beforeWrite func(context.Context) error, err error) {
	election := c.ComponentConfig.Generic.LeaderElection
	if !election.LeaderElect || election.ResourceLock != "leases" {
		return nil, nil, nil
	}
	hostname, err := os.Hostname()
	if err != nil {
		return nil, nil, fmt.Errorf("read the host name: %w", err)
	}
	client, err := kubernetes.NewForConfig(c.Kubeconfig)
	if err != nil {
		return nil, nil, fmt.Errorf("create the client for the leader lease: %w", err)
	}
	holder = lease.NewHolder(client.CoordinationV1().Leases(election.ResourceNamespace), election.ResourceName, hostname)
	fence := lease.NewFence(election.RenewDeadline.Duration, election.LeaseDuration.Duration, func() {
		klog.Background().Error(lease.ErrExpired, "Exiting, because another process may be the leader")
		klog.FlushAndExit(klog.ExitFlushTimeout, 1) // as the framework does when it loses the election
	})
	c.Kubeconfig.Wrap(fence.Wrap)
	c.Kubeconfig.Wrap(holder.Wrap)
	return holder, fence.Wait, nil
}
