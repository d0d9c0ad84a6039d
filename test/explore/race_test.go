package explore

import (
	"runtime/debug"
	"slices"
	"sync"

	"k8s.io/client-go/informers"
	coreinformers "k8s.io/client-go/informers/core/v1"

	"underlay/internal/testing/kubetest"
)

// raceDetector reports whether the test was built with -race.
var raceDetector = sync.OnceValue(func() bool {
	info, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
})

// servicesOf returns the Services for the framework's controller.
func servicesOf(factory informers.SharedInformerFactory) coreinformers.ServiceInformer {
	if raceDetector() {
		return kubetest.LateServices(factory.Core().V1().Services())
	}
	return factory.Core().V1().Services()
}
