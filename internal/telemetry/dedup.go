package telemetry

import (
	"maps"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"underlay/internal/text"
)

// Recorder is the part of client-go's record.EventRecorder that is needed to record events.
type Recorder interface {
	Event(object runtime.Object, eventtype, reason, message string)
}

// Object is the object that an event is recorded on, such as a Node or a Service.
type Object interface {
	runtime.Object
	metav1.Object
}

// EventLifetime is how long the API server keeps an event by default.
const EventLifetime = time.Hour

// DedupRecorder records each event once in a period, not at every reconcile. It is safe for
// concurrent use.
type DedupRecorder struct {
	recorder Recorder
	period   time.Duration

	mu       sync.Mutex
	recorded map[eventKey]map[string]time.Time // by topic
	swept    time.Time                         // when old entries were last dropped; a call for each of many objects must not scan them all
}

// eventKey identifies an event. object has the UID, so that a recreated object gets its own events.
type eventKey struct{ reason, object string }

// NewDedupRecorder returns a DedupRecorder that writes to recorder; nil drops all events.
func NewDedupRecorder(recorder Recorder, period time.Duration) *DedupRecorder {
	return &DedupRecorder{recorder: recorder, period: period, recorded: map[eventKey]map[string]time.Time{}}
}

// Event records e on the object unless it did so for the same topic within the period. It reports
// whether it did. The message is not compared: it may hold a request ID. It is recorded as one line of
// bounded length. Every call counts a Warning, so that its alert lasts as long as the problem is found.
func (r *DedupRecorder) Event(object Object, e Event, topic, message string) bool {
	e.Count()
	due := r.Due(object, e.Reason, topic)
	if due && r.recorder != nil {
		r.recorder.Event(object, e.Type, e.Reason, text.Message(message))
	}
	return due
}

// Reset ends the periods of events without a topic: if their reason returns, they are recorded at
// once.
func (r *DedupRecorder) Reset(object Object, reasons ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, reason := range reasons {
		delete(r.recorded[eventKey{reason, objectKey(object)}], "")
	}
}

// ResetAll is Reset for the events of any topic.
func (r *DedupRecorder) ResetAll(object Object, reasons ...string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, reason := range reasons {
		delete(r.recorded, eventKey{reason, objectKey(object)})
	}
}

func objectKey(object Object) string {
	return object.GetNamespace() + "/" + object.GetName() + "/" + string(object.GetUID())
}

// Due reports whether an event would be recorded now, and counts it as recorded. Use it to rate-limit log lines.
func (r *DedupRecorder) Due(object Object, reason, topic string) bool {
	key := eventKey{reason, objectKey(object)}
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if now.Sub(r.swept) >= r.period {
		maps.DeleteFunc(r.recorded, func(_ eventKey, topics map[string]time.Time) bool {
			maps.DeleteFunc(topics, func(_ string, at time.Time) bool { return now.Sub(at) >= r.period })
			return len(topics) == 0
		})
		r.swept = now
	}
	if at, ok := r.recorded[key][topic]; ok && now.Sub(at) < r.period {
		return false
	}
	if r.recorded[key] == nil {
		r.recorded[key] = map[string]time.Time{}
	}
	r.recorded[key][topic] = now
	return true
}
