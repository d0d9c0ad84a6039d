package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"strconv"
	"time"

	"underlay/internal/text"
	"underlay/pkg/volumes/controller"
)

// Object is the object of an event.
type Object struct {
	// APIVersion and Kind are, for example, "v1" and "PersistentVolumeClaim".
	APIVersion, Kind string
	// Namespace is "" for a Node or a PersistentVolume.
	Namespace, Name, UID string
}

type reference struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Namespace  string `json:"namespace,omitempty"`
	Name       string `json:"name"`
	UID        string `json:"uid,omitempty"`
}

type event struct {
	APIVersion     string            `json:"apiVersion"`
	Kind           string            `json:"kind"`
	Metadata       map[string]string `json:"metadata"`
	InvolvedObject reference         `json:"involvedObject"`
	Type           string            `json:"type"`
	Reason         string            `json:"reason"`
	Message        string            `json:"message"`
	Source         map[string]string `json:"source"`
	FirstTimestamp time.Time         `json:"firstTimestamp"`
	LastTimestamp  time.Time         `json:"lastTimestamp"`
	Count          int               `json:"count"`
}

// Event records an event on an object; kind is Normal or Warning. Events on cluster-scoped objects
// go to the namespace "default", where kubectl expects them.
func (c *Client) Event(ctx context.Context, on Object, component, kind, reason, message string) error {
	namespace := on.Namespace
	if namespace == "" {
		namespace = "default"
	}
	host, _ := os.Hostname() // without a name, replicas are not told apart
	now := time.Now().UTC()
	at := now.Truncate(time.Second)
	e := event{
		APIVersion: "v1", Kind: "Event",
		Metadata:       map[string]string{"namespace": namespace, "name": on.Name + "." + strconv.FormatInt(now.UnixNano(), 16)},
		InvolvedObject: reference(on),
		Type:           kind, Reason: reason, Message: text.Fit(message, controller.MaxEventMessage),
		Source:         map[string]string{"component": component, "host": host},
		FirstTimestamp: at, LastTimestamp: at, Count: 1,
	}
	body, err := json.Marshal(e)
	if err == nil {
		err = c.do(ctx, request{apiVersion: "v1", namespace: namespace, resource: "events", body: body}, nil)
	}
	if err != nil {
		return fmt.Errorf("record event %s on %s %s: %w", reason, on.Kind, on.Name, err)
	}
	return nil
}
