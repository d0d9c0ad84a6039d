package telemetry

// Harm says whether a Warning event means that traffic or data is lost. Every Warning declares one; the zero value means
// that it is not declared. It is the label harm of the metric that counts Warnings, and TrafficLoss and DataLoss raise an
// alert.
type Harm string

const (
	// NoLoss means that everything that worked still works. This includes a new Service, node or volume that does not
	// become ready, and a change that is not applied.
	NoLoss Harm = "none"
	// PossibleLoss means that the Warning does not show whether anything is lost, because it is also recorded for objects
	// that work. It raises no alert, so the loss itself needs a metric, such as underlay_service_not_serving.
	PossibleLoss Harm = "possible"
	// TrafficLoss means that traffic of a Service or of pods is or was dropped, even if Underlay has repaired the cause.
	TrafficLoss Harm = "traffic"
	// DataLoss means that data of a volume is lost or may be wrong.
	DataLoss Harm = "data"
)

// WithoutLoss returns the event for an occurrence that is known to lose nothing, although others with its reason do.
func (e Event) WithoutLoss() Event {
	e.Harm = NoLoss
	return e
}
