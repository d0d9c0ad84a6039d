package volumes

import (
	"context"
	"strings"
	"testing"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/go-logr/logr/funcr"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"k8s.io/klog/v2"
)

func TestLogCalls_NoSecret(t *testing.T) {
	secrets := map[string]string{"key": "hunter2"}
	capability := &csi.VolumeCapability{AccessType: &csi.VolumeCapability_Mount{
		Mount: &csi.VolumeCapability_MountVolume{MountFlags: []string{"noatime", "ro,password=hunter2"}},
	}}
	for _, request := range []proto.Message{
		&csi.CreateVolumeRequest{Secrets: secrets, VolumeCapabilities: []*csi.VolumeCapability{{}, capability}},
		&csi.NodePublishVolumeRequest{
			Secrets: secrets, VolumeCapability: capability, VolumeContext: map[string]string{"csi.storage.k8s.io/serviceAccount.tokens": "hunter2"},
		},
	} {
		var log strings.Builder
		ctx := klog.NewContext(t.Context(), funcr.New(func(_, line string) { log.WriteString(line) }, funcr.Options{Verbosity: 10}))
		before := proto.Clone(request)
		_, err := logCalls(ctx, request, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) { return request, nil })
		if got := log.String(); err != nil || strings.Contains(got, "hunter2") || !strings.Contains(got, "noatime") {
			t.Errorf("got %v and the log %s", err, got)
		}
		if !proto.Equal(request, before) {
			t.Errorf("the request was changed to %v", request)
		}
	}
}

func TestLogCalls_ErrorIsOneBoundedLine(t *testing.T) {
	_, err := logCalls(klog.NewContext(t.Context(), klog.Logger{}), &csi.ProbeRequest{}, &grpc.UnaryServerInfo{}, func(context.Context, any) (any, error) {
		return nil, status.Error(codes.InvalidArgument, "type a\n\x1b[0m"+strings.Repeat("b ", 100_000)+"is unknown")
	})
	got := status.Convert(err)
	if m := got.Message(); got.Code() != codes.InvalidArgument || len(m) > 2000 || !strings.HasPrefix(m, `type a \x1b[0m`) || !strings.HasSuffix(m, "is unknown") {
		t.Errorf("got %v with %d bytes: %.100q", got.Code(), len(m), m)
	}
}
