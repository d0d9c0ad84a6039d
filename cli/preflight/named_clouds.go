package preflight

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"

	"underlay/internal/cloud"
	"underlay/pkg/openstack/storage"
)

// namedClouds checks each [Global "name"], all at once.
func namedClouds(ctx context.Context, o Options) []Result {
	names := slices.Sorted(maps.Keys(o.Config.Clouds))
	all := make([]Result, len(names))
	var clouds sync.WaitGroup
	for i, name := range names {
		clouds.Go(func() { all[i] = namedCloud(ctx, o, name).named("cloud " + name) })
	}
	clouds.Wait()
	return all
}

// namedCloud logs in and reads Cinder. Only the CSI driver uses such a cloud, so it fails without Cinder.
func namedCloud(ctx context.Context, o Options, name string) Result {
	if o.Connect == nil {
		return result(Skipped, "not checked: there is no client for it")
	}
	own := *o.Config
	own.Global = *o.Config.Clouds[name]
	o.Config = &own
	client, err := o.Connect(own.Global)
	if err != nil {
		return result(Fails, err.Error(), "# correct the section")
	}
	p := logIn(ctx, client, o)
	if login := p.login(); login.State != OK {
		return login
	}
	p.readCinder(ctx, storage.New(client.Session(), storage.Options{IgnoreMicroversion: own.BlockStorage.IgnoreVolumeMicroversion}))
	switch err := p.volumes.Err; {
	case cloud.Forbidden(err):
		return notChecked(err, "openstack limits show --absolute")
	case errors.Is(err, cloud.ErrUnsupported):
		return unread(err)
	}
	r := p.volumesCheck()
	r.Detail = "project " + p.identity.Value.Project + "; " + r.Detail
	return r
}
