package kubetest

import (
	"sync"
	"time"

	coreinformers "k8s.io/client-go/informers/core/v1"
	"k8s.io/client-go/tools/cache"
)

// LateServices gives the framework's service controller its first Service a second after the nodes. Its first node sync
// reads without a lock what its workers write (cloud-provider v0.37.4, controllers/service), which the race detector
// would report.
func LateServices(services coreinformers.ServiceInformer) coreinformers.ServiceInformer {
	return lateServices{services}
}

type lateServices struct{ coreinformers.ServiceInformer }

// Informer returns one whose handlers get their first Service late.
func (l lateServices) Informer() cache.SharedIndexInformer {
	return lateInformer{l.ServiceInformer.Informer()}
}

type lateInformer struct{ cache.SharedIndexInformer }

// AddEventHandlerWithResyncPeriod delays the first call of the handler.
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
