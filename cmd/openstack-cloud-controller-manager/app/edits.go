package app

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	appconfig "k8s.io/cloud-provider/app/config"

	"underlay/internal/telemetry"
	"underlay/internal/text"
	provider "underlay/pkg/cloudprovider"
	"underlay/pkg/config"
	"underlay/pkg/config/confwatch"
)

// watchEdits returns the watch of cloud.conf. Its events are on the leader lease, whose name tells the controller
// managers of a cluster apart.
func watchEdits(c *appconfig.CompletedConfig, path string, routes provider.RouteFlags, start config.Reading) confwatch.Watch {
	election := c.ComponentConfig.Generic.LeaderElection
	lease := v1.ObjectReference{APIVersion: "coordination.k8s.io/v1", Kind: "Lease", Namespace: election.ResourceNamespace, Name: election.ResourceName}
	return confwatch.Watch{
		Program: "the controller manager",
		Files:   start.Config.Global.WatchFiles,
		Read: func() confwatch.Edit {
			cfg, report := readConfig(path, routes)
			now := config.Reading{Config: cfg, Problems: slices.DeleteFunc(report.Problems, isCSIProblem)}
			return confwatch.Edit(now.EditSince(start, config.Controller))
		},
		Record: func(ctx context.Context, e telemetry.Event, message string) error {
			return createEvent(ctx, c.Client, lease, e, message)
		},
	}
}

// createEvent waits for the API server. The framework's recorder would lose the last event of a process.
func createEvent(ctx context.Context, client kubernetes.Interface, on v1.ObjectReference, e telemetry.Event, message string) error {
	host, _ := os.Hostname() // without a name, replicas are not told apart
	now := time.Now()
	_, err := client.CoreV1().Events(on.Namespace).Create(ctx, &v1.Event{
		ObjectMeta:     metav1.ObjectMeta{Name: on.Name + "." + strconv.FormatInt(now.UnixNano(), 16)},
		InvolvedObject: on, Type: e.Type, Reason: e.Reason, Message: text.Message(message),
		Source:         v1.EventSource{Component: "cloud-controller-manager", Host: host},
		FirstTimestamp: metav1.NewTime(now), LastTimestamp: metav1.NewTime(now), Count: 1,
	}, metav1.CreateOptions{})
	if err != nil {
		return fmt.Errorf("record event %s: %w", e.Reason, err)
	}
	return nil
}
