package snapshot

import (
	"context"
	"fmt"
	"strings"

	"underlay/internal/lists"
	"underlay/pkg/instances"
	"underlay/pkg/volumes/block"
)

func (s *Snapshot) servers(ctx context.Context) listed[instances.Server] {
	return list(ctx, s, Nova, "servers", func(ctx context.Context) ([]instances.Server, error) { return s.Cloud.Servers(ctx, s.maxAge()) })
}

// Servers returns those of the project.
func (s *Snapshot) Servers(ctx context.Context) Result[[]instances.Server] {
	return s.servers(ctx).all()
}

// ServersNamed returns the servers with a name or host name.
func (s *Snapshot) ServersNamed(ctx context.Context, name string) Result[[]instances.Server] {
	names := func(server *instances.Server) []string { return lists.Unique([]string{server.Name, server.Hostname}) }
	return s.servers(ctx).find(index[instances.Server]{"name", names}, name)
}

// Server returns a server, or nil if it does not exist. many: the caller asks for others too, so the list is tried
// first. That the list lacks a server proves nothing.
func (s *Snapshot) Server(ctx context.Context, id string, many bool) Result[*instances.Server] {
	if many || s.Whole {
		found := s.servers(ctx).one(by("ID", func(server *instances.Server) string { return server.ID }), id)
		if found.Value != nil || found.Err != nil {
			return found
		}
	}
	return once(ctx, s, Nova, "server "+id, func(ctx context.Context) (*instances.Server, error) {
		found, err := s.Cloud.Server(ctx, id)
		if err != nil {
			return unlessGone[*instances.Server](nil, err)
		}
		return &found, nil
	})
}

// OfVolumes reports whether the part is one of Cinder.
func (f Failure) OfVolumes() bool { return f.Part == "volumes" || strings.HasPrefix(f.Part, "volume ") }

// volumePageSize is Cinder's default limit of a page.
const volumePageSize = 1000

// Volume returns a Cinder volume; nil for one that does not exist, or without an ID.
func (s *Snapshot) Volume(ctx context.Context, id string) Result[*block.Volume] {
	if id == "" {
		return Result[*block.Volume]{}
	}
	if s.Whole { // the list lacks the volumes of other projects
		found := s.volumes(ctx).one(by("ID", func(v *block.Volume) string { return v.ID }), id)
		if found.Value != nil || found.Err != nil {
			return found
		}
	}
	return once(ctx, s, CinderAPI, "volume "+id, func(ctx context.Context) (*block.Volume, error) {
		found, err := s.Cinder.Volume(ctx, id)
		if err != nil {
			return unlessGone[*block.Volume](nil, fmt.Errorf("read the volume: %w", err))
		}
		return &found, nil
	})
}

func (s *Snapshot) volumes(ctx context.Context) listed[block.Volume] {
	return listOfCinder(ctx, s, "volumes", func(ctx context.Context, marker string) ([]block.Volume, string, error) {
		return s.Cinder.VolumePage(ctx, marker, volumePageSize)
	})
}

// Volumes returns those of the project, oldest first.
func (s *Snapshot) Volumes(ctx context.Context) Result[[]block.Volume] { return s.volumes(ctx).all() }

// VolumeSnapshots returns Cinder's snapshots of the project, oldest first.
func (s *Snapshot) VolumeSnapshots(ctx context.Context) Result[[]block.Snapshot] {
	return listOfCinder(ctx, s, "snapshots", func(ctx context.Context, marker string) ([]block.Snapshot, string, error) {
		return s.Cinder.SnapshotPage(ctx, "", marker, 0)
	}).all()
}

// Backups returns those of the project, oldest first.
func (s *Snapshot) Backups(ctx context.Context) Result[[]block.Backup] {
	return listOfCinder(ctx, s, "backups", func(ctx context.Context, marker string) ([]block.Backup, string, error) {
		return s.Cinder.BackupPage(ctx, "", marker, 0)
	}).all()
}

// listOfCinder is list for all pages of a list.
func listOfCinder[T any](ctx context.Context, s *Snapshot, what string, read func(ctx context.Context, marker string) ([]T, string, error)) listed[T] {
	return list(ctx, s, CinderAPI, what, func(ctx context.Context) ([]T, error) {
		var all []T
		for marker := ""; ; {
			page, next, err := read(ctx, marker)
			if err != nil {
				return nil, fmt.Errorf("list %s: %w", what, err)
			}
			all = append(all, page...)
			if next == "" || next == marker {
				return all, nil
			}
			marker = next
		}
	})
}
