package explore

import (
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/tools/cache"
)

// raceDetector reports whether the test was built with -race.
var raceDetector = sync.OnceValue(func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
})

// servicesOf returns the Services for the framework's controller. With the race detector they come a second after the
// nodes: its first node sync reads without a lock what its workers write (cloud-provider v0.37.2, controllers/service).
func servicesOf(factory informers.SharedInformerFactory) coreinformers.ServiceInformer {
	if raceDetector() {
		return lateServices{factory.Core().V1().Services()}
	}
	return factory.Core().V1().Services()
}

type lateServices struct{ coreinformers.ServiceInformer }

func (l lateServices) Informer() cache.SharedIndexInformer {
	return lateInformer{l.ServiceInformer.Informer()}
}

type lateInformer struct{ cache.SharedIndexInformer }

func (l lateInformer) AddEventHandlerWithResyncPeriod(handler cache.ResourceEventHandler, period time.Duration) (cache.ResourceEventHandlerRegistration, error) {
	once := sync.OnceFunc(func() { time.Sleep(time.Second) })
	return l.SharedIndexInformer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerFuncs{
		AddFunc: func(added any) {
			once()
			handler.OnAdd(added, false)
		},
		UpdateFunc: handler.OnUpdate,
		DeleteFunc: handler.OnDelete,
	}, period)
}
