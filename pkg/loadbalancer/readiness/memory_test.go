package readiness

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	goruntime "runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"sync"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/streaming"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	restwatch "k8s.io/client-go/rest/watch"
)

// podServer answers lists and watches with copies of one pod in protobuf, as the API server does. It stores no pods, so
// that the heap of the process shows what the client keeps.
type podServer struct {
	template v1.Pod
	count    int
	// streams is true if the server can send the initial list as a watch.
	streams bool
}

func (s *podServer) pod(i int) *v1.Pod {
	p := s.template
	p.Name = fmt.Sprintf("%s%05d", p.GenerateName, i)
	return &p
}

func (s *podServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	format, _ := runtime.SerializerInfoForMediaType(scheme.Codecs.SupportedMediaTypes(), runtime.ContentTypeProtobuf)
	encoder := scheme.Codecs.EncoderForVersion(format.Serializer, v1.SchemeGroupVersion)
	w.Header().Set("Content-Type", runtime.ContentTypeProtobuf)
	query := r.URL.Query()
	switch initial := query.Has("sendInitialEvents"); {
	case !query.Has("watch"):
		first, _ := strconv.Atoi(query.Get("continue"))
		limit, _ := strconv.Atoi(query.Get("limit"))
		_ = encoder.Encode(s.page(first, min(first+limit, s.count)), w)
		return
	case initial && !s.streams:
		w.WriteHeader(http.StatusUnprocessableEntity)
		return
	case initial:
		stream := format.StreamSerializer
		events := restwatch.NewEncoder(streaming.NewEncoder(stream.NewFrameWriter(w), stream.Serializer), encoder)
		for i := range s.count {
			_ = events.Encode(&watch.Event{Type: watch.Added, Object: s.pod(i)})
		}
		end := metav1.ObjectMeta{ResourceVersion: "1", Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"}}
		_ = events.Encode(&watch.Event{Type: watch.Bookmark, Object: &v1.Pod{ObjectMeta: end}})
	}
	_ = http.NewResponseController(w).Flush()
	<-r.Context().Done()
}

func (s *podServer) page(first, end int) *v1.PodList {
	page := &v1.PodList{ListMeta: metav1.ListMeta{ResourceVersion: "1"}}
	for i := first; i < end; i++ {
		page.Items = append(page.Items, *s.pod(i))
	}
	if end < s.count {
		page.Continue = strconv.Itoa(end)
	}
	return page
}

func heapMiB() float64 {
	sample := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample)
	return float64(sample[0].Value.Uint64()) / (1 << 20)
}

// liveHeapMiB collects twice, because one collection does not empty a sync.Pool.
func liveHeapMiB() float64 {
	goruntime.GC()
	goruntime.GC()
	return heapMiB()
}

// measureWatch returns by how much the heap has grown once Gates has read all pods, and at most until then.
func measureWatch(b *testing.B, pods *podServer) (kept, peak float64) {
	server := httptest.NewServer(pods)
	defer server.Close()
	client, err := kubernetes.NewForConfig(&rest.Config{Host: server.URL, QPS: -1})
	if err != nil {
		b.Fatal(err)
	}
	before := liveHeapMiB()
	gates := New(Options{Kubernetes: client, Services: func() []*v1.Service { return nil }})
	ctx, stop := context.WithTimeout(b.Context(), 2*time.Minute)
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { gates.Run(ctx) })
	for !gates.informer.HasSynced() {
		if ctx.Err() != nil {
			b.Fatal("the pods were not listed")
		}
		peak = max(peak, heapMiB()-before)
		time.Sleep(time.Millisecond)
	}
	kept = liveHeapMiB() - before
	return kept, max(kept, peak)
}

func BenchmarkWatch_Memory(b *testing.B) {
	defer debug.SetGCPercent(debug.SetGCPercent(50)) // as in the controller manager
	var template v1.Pod
	manifest, err := os.ReadFile("testdata/pod.json")
	if err == nil {
		err = json.Unmarshal(manifest, &template)
	}
	if err != nil {
		b.Fatal(err)
	}
	b.Logf("a pod has %d bytes in protobuf", template.Size())
	for _, count := range []int{1000, 10000} {
		for _, gates := range [][]v1.PodReadinessGate{nil, {{ConditionType: Gate}}} {
			for _, streams := range []bool{true, false} {
				b.Run(fmt.Sprintf("pods=%d/gated=%t/streamed=%t", count, gates != nil, streams), func(b *testing.B) {
					pods := &podServer{template: template, count: count, streams: streams}
					pods.template.Spec.ReadinessGates = gates
					var kept, peak float64
					for b.Loop() {
						kept, peak = measureWatch(b, pods)
					}
					b.ReportMetric(kept, "kept-MiB")
					b.ReportMetric(peak, "peak-MiB")
				})
			}
		}
	}
}
