package volumes

import (
	"context"
	"io"
	"testing"

	"github.com/go-logr/logr/funcr"
	"google.golang.org/grpc"
	"k8s.io/klog/v2"
)

func TestLogCalls_PeriodicCallsFromLevel4(t *testing.T) {
	logs := func(method string, level int, err error) (logged bool) {
		log := funcr.New(func(_, _ string) { logged = true }, funcr.Options{Verbosity: level})
		logCalls(klog.NewContext(t.Context(), log), nil, &grpc.UnaryServerInfo{FullMethod: method}, func(context.Context, any) (any, error) { return nil, err })
		return logged
	}
	for _, method := range []string{"Probe", "NodeGetVolumeStats", "ListVolumes", "GetCapacity", "ControllerGetVolume", "ControllerGetVolumeHealth", "ControllerListVolumeHealth"} {
		if logs(method, 2, nil) || !logs(method, 4, nil) || !logs(method, 0, io.EOF) {
			t.Errorf("%s: want a line only at level 4 or after an error", method)
		}
	}
}
