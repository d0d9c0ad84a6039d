package cluster

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"

	"underlay/internal/telemetry"
	"underlay/pkg/volumes/block"
	"underlay/pkg/volumes/controller"
)

const (
	// maxQueuedEvents is how many events may wait for the API server; further ones are dropped. The
	// claims of a large StatefulSet get theirs at the same moment, and only once.
	maxQueuedEvents = 1000
	// maxSendingEvents is how many of them make requests at a time.
	maxSendingEvents = 4
	// eventTimeout bounds the requests for one event.
	eventTimeout = 2 * time.Minute
)

// Recorder implements controller.EventRecorder. It records each event once an hour, in the
// background, and logs those that it cannot record.
type Recorder struct {
	events *telemetry.DedupRecorder
}

// NewRecorder returns a Recorder that writes with the client.
func NewRecorder(client *Client) *Recorder {
	s := sender{client: client, queued: make(chan struct{}, maxQueuedEvents), sending: make(chan struct{}, maxSendingEvents)}
	return &Recorder{events: telemetry.NewDedupRecorder(s, telemetry.EventLifetime)}
}

// Event implements controller.EventRecorder.
func (r *Recorder) Event(ctx context.Context, subject controller.Subject, e telemetry.Event, topic, message string) {
	on := &subjectObject{subject: subject, log: klog.FromContext(ctx)}
	on.Name, on.UID = subject.String(), types.UID(subject.VolumeID)
	r.events.Event(on, e, topic, message)
}

// subjectObject carries a subject through telemetry.DedupRecorder, which tells objects apart by
// name and UID.
type subjectObject struct {
	metav1.PartialObjectMetadata
	subject controller.Subject
	log     klog.Logger
}

// sender implements telemetry.Recorder for subjectObject.
type sender struct {
	client          *Client
	queued, sending chan struct{}
}

// Event implements telemetry.Recorder.
func (s sender) Event(object runtime.Object, kind, reason, message string) {
	on, ok := object.(*subjectObject)
	if !ok {
		return
	}
	select {
	case s.queued <- struct{}{}:
	default:
		on.log.Info("Dropped an event: the API server is slow", "reason", reason, "on", on.Name)
		return
	}
	go func() {
		s.sending <- struct{}{}
		defer func() { <-s.sending; <-s.queued }()
		if err := s.send(on.subject, kind, reason, message); err != nil {
			on.log.Info("Dropped an event", "reason", reason, "on", on.Name, "err", err)
		}
	}()
}

func (s sender) send(subject controller.Subject, kind, reason, message string) error {
	ctx, cancel := context.WithTimeout(context.Background(), eventTimeout) // the RPC may have ended
	defer cancel()
	object, err := s.client.locate(ctx, subject)
	if err != nil {
		return err
	}
	return s.client.Event(ctx, object, block.DriverName, kind, reason, message)
}
