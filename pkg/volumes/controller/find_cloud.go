package controller

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"underlay/pkg/volumes/block"
)

// headStart is how long findCloud waits for the default cloud before it queries the others too.
const headStart = 5 * time.Second

// findCloud returns the cloud that has an object, if there are several clouds and the request selects none.
// external-provisioner calls DeleteVolume without secrets if it cannot read them (pkg/controller, Delete), and a 404
// from the wrong cloud would then leave the volume behind. The default cloud is queried first. A cloud that does not
// respond does not hold up the others.
func (s *Service) findCloud(ctx context.Context, p *project, secrets map[string]string, has func(context.Context, *project) (bool, error)) (*project, error) {
	if secrets[block.SecretCloud] != "" || len(s.projects) == 1 {
		return p, nil
	}
	type answer struct {
		from  *project
		found bool
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers := make(chan answer, len(s.projects))
	query := func(q *project) {
		found, err := has(ctx, q)
		answers <- answer{q, found && err == nil, err}
	}
	go query(p)
	pending, rest := 1, s.otherClouds()
	headStartOver := time.NewTimer(headStart)
	defer headStartOver.Stop()
	var firstErr error // the error of a cloud that does not respond and may have the object
	for pending > 0 {
		select {
		case a := <-answers:
			pending--
			if a.found {
				return a.from, nil
			}
			firstErr = cmp.Or(firstErr, a.err)
		case <-headStartOver.C:
		}
		for _, q := range rest {
			go query(q)
		}
		pending, rest = pending+len(rest), nil
	}
	return p, firstErr
}

// otherClouds returns all clouds but the default one.
func (s *Service) otherClouds() []*project {
	var all []*project
	for _, name := range slices.Sorted(maps.Keys(s.projects)) {
		if name != s.defaultCloud {
			all = append(all, s.projects[name])
		}
	}
	return all
}

// hasVolume returns the function by which findCloud looks for a volume.
func hasVolume(id string) func(context.Context, *project) (bool, error) {
	return func(ctx context.Context, p *project) (bool, error) {
		v, err := p.volume(ctx, id)
		if err != nil {
			return false, readError(ctx, "read volume "+id, err)
		}
		return v.Status != block.StatusGone, nil
	}
}
