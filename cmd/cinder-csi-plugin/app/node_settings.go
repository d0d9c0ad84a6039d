package app

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"k8s.io/klog/v2"

	"underlay/internal/poll"
	"underlay/internal/telemetry"
	"underlay/pkg/config"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/cluster"
)

// nodeConfVariable is the environment variable in which the chart and the manifests give the controller the text of the
// nodes' cloud.conf. It is not a flag, because a chart may run an image of the previous release, which would exit on it.
const nodeConfVariable = "NODE_CLOUD_CONF"

const (
	// nodeSettingsRepeatPeriod is shorter than the hour for which the API server keeps an event.
	nodeSettingsRepeatPeriod = 30 * time.Minute
	nodeSettingsRetryPeriod  = time.Minute
)

// NodeSettingsMissing is the event about settings that only the controller's cloud.conf has.
var NodeSettingsMissing = telemetry.Event{
	Reason: "NodeSettingsMissing", Type: "Warning", Object: "CSIDriver", Harm: telemetry.NoLoss,
	Meaning: "The CSI controller's `cloud.conf` has settings for the node plugin, but the nodes have their own configuration, which lacks them. " +
		"The event repeats every 30 minutes and appears in `kubectl get events -A`.",
	Advice: "Copy the settings to the chart value `csi.plugin.nodePlugin.cloudConfig`, or to `manifests/csi/node.conf`.",
}

var driverObject = cluster.Object{APIVersion: "storage.k8s.io/v1", Kind: "CSIDriver", Name: block.DriverName}

// settingsMissingOnNodes returns the settings of the node service that cfg changes from their default, and that have
// another value in nodeConf, which is the text of the nodes' cloud.conf.
func settingsMissingOnNodes(cfg *config.Config, nodeConf string) (missing []string) {
	// The node plugin reports the problems of its own file.
	nodes, _ := config.Read(strings.NewReader(nodeConf), nodeConfVariable, config.Env{})
	defaults, _ := config.Read(strings.NewReader(""), nodeConfVariable, config.Env{})
	compare := func(key string, value func(*config.Config) any) {
		if value(cfg) != value(defaults) && value(cfg) != value(nodes) {
			missing = append(missing, fmt.Sprintf("%s=%v", key, value(cfg)))
		}
	}
	compare("[BlockStorage] node-volume-attach-limit", func(c *config.Config) any { return c.BlockStorage.NodeVolumeAttachLimit })
	compare("[BlockStorage] rescan-on-resize", func(c *config.Config) any { return c.BlockStorage.RescanOnResize })
	compare("[Metadata] search-order", func(c *config.Config) any { return strings.Join(c.Metadata.SearchOrder, ",") })
	// The controller uses this key too, so the nodes may have another value on purpose.
	if nodes.Metadata.RequestTimeout == defaults.Metadata.RequestTimeout {
		compare("[Metadata] request-timeout", func(c *config.Config) any { return c.Metadata.RequestTimeout })
	}
	return missing
}

// warnAboutNodeSettings logs the settings that the nodes lack, and records them as an event until ctx ends. It returns at
// once if there are none, or if the nodes' configuration is unknown. api is nil without an API server.
func warnAboutNodeSettings(ctx context.Context, cfg *config.Config, api *cluster.Client) {
	nodeConf, known := os.LookupEnv(nodeConfVariable)
	if !known {
		return
	}
	missing := settingsMissingOnNodes(cfg, nodeConf)
	if len(missing) == 0 {
		return
	}
	e := NodeSettingsMissing
	message := fmt.Sprintf("cloud.conf has settings that the nodes lack: %s. Copy them to the chart value csi.plugin.nodePlugin.cloudConfig, or to manifests/csi/node.conf",
		strings.Join(missing, "; "))
	klog.FromContext(ctx).Info(message, "reason", e.Reason)
	e.Count()
	if api == nil {
		return
	}
	for {
		pause := nodeSettingsRepeatPeriod
		if err := api.Event(ctx, driverObject, block.DriverName, e.Type, e.Reason, message); err != nil {
			klog.FromContext(ctx).V(3).Info("Cannot record an event", "reason", e.Reason, "err", err)
			pause = nodeSettingsRetryPeriod
		}
		if poll.Sleep(ctx, pause) != nil {
			return
		}
	}
}
