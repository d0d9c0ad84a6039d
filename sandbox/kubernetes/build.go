package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"time"
)

// Binaries are executables by program name.
type Binaries map[string]string

// Builder builds upstream programs from source. An existing binary of the pinned version is reused.
type Builder struct {
	// Cache is the folder that keeps <module>/<version>/{src,bin}.
	// Empty means the folder "underlay" of os.UserCacheDir.
	Cache string
	// Assets is a directory with binaries that are used instead of building them.
	Assets string
	// Progress is called from the goroutine of Build with the progress. May be nil.
	Progress func(Progress)

	started time.Time
}

// Build returns the named programs (by default DefaultPrograms) and builds those that are missing.
// It searches the directory in KUBEBUILDER_ASSETS first, as envtest does. Concurrent builds wait
// for each other.
func Build(ctx context.Context, progress func(Progress), names ...string) (Binaries, error) {
	b := &Builder{Assets: os.Getenv("KUBEBUILDER_ASSETS"), Progress: progress}
	return b.Build(ctx, names...)
}

// Build is the package's Build with this Builder's settings.
func (b *Builder) Build(ctx context.Context, names ...string) (Binaries, error) {
	b.started = time.Now()
	wanted, err := lookup(names)
	if err != nil {
		return nil, err
	}
	if err := b.findCache(); err != nil {
		return nil, err
	}
	binaries := Binaries{}
	for _, p := range wanted {
		path, err := b.program(ctx, p)
		if err != nil {
			return nil, err
		}
		binaries[p.name] = path
	}
	return binaries, nil
}

// Available reports whether Build has the program without making it.
func Available(name string) bool {
	b := &Builder{Assets: os.Getenv("KUBEBUILDER_ASSETS")}
	wanted, err := lookup([]string{name})
	return err == nil && b.findCache() == nil && b.find(wanted[0]) != ""
}

func (b *Builder) findCache() error {
	if b.Cache != "" {
		return nil
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		return fmt.Errorf("find the cache folder: %w", err)
	}
	b.Cache = filepath.Join(cache, "underlay")
	return nil
}

func (b *Builder) home(p program) string {
	return filepath.Join(b.Cache, p.module.name, p.module.version)
}

// find returns the path of a binary that is there already, or "".
func (b *Builder) find(p program) string {
	if ready := filepath.Join(b.Assets, p.name); b.Assets != "" && executable(ready) {
		return ready
	}
	if created := filepath.Join(b.home(p), "bin", p.name); executable(created) {
		return created
	}
	return ""
}

func (b *Builder) reportProgress(p Progress) {
	if b.Progress == nil {
		return
	}
	p.Elapsed = time.Since(b.started)
	b.Progress(p)
}

// program finds or makes one binary.
func (b *Builder) program(ctx context.Context, p program) (string, error) {
	if found := b.find(p); found != "" {
		b.reportProgress(Progress{Phase: Found, Program: p.name, Path: found})
		return found, nil
	}
	home := b.home(p)
	target := filepath.Join(home, "bin", p.name)
	if _, err := exec.LookPath("go"); err != nil {
		return "", fmt.Errorf("build %s: the go command is needed once and is not in PATH; or set KUBEBUILDER_ASSETS to a folder with %s: %w",
			p.name, p.name, err)
	}
	unlock, err := b.lock(ctx, home, p)
	if err != nil {
		return "", fmt.Errorf("build %s: %w", p.name, err)
	}
	defer unlock()
	if executable(target) { // made by another process while this one waited
		b.reportProgress(Progress{Phase: Found, Program: p.name, Path: target})
		return target, nil
	}
	if err := b.compile(ctx, p, home, target); err != nil {
		return "", fmt.Errorf("build %s: %w", p.name, err)
	}
	b.reportProgress(Progress{Phase: Built, Program: p.name, Path: target})
	return target, nil
}

// lock holds the module's folder; the lock ends with the process at the latest.
func (b *Builder) lock(ctx context.Context, home string, p program) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Join(home, "bin"), 0o755); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Join(home, "src"), 0o755); err != nil {
		return nil, err
	}
	file, err := os.OpenFile(filepath.Join(home, "lock"), os.O_CREATE|os.O_RDWR, 0o644)
	if err != nil {
		return nil, err
	}
	for {
		err := lockFile(file)
		if err == nil {
			return func() { _ = file.Close() }, nil
		}
		if !errors.Is(err, errLocked) {
			_ = file.Close()
			return nil, fmt.Errorf("lock %s: %w", file.Name(), err)
		}
		b.reportProgress(Progress{Phase: Waiting, Program: p.name})
		select {
		case <-ctx.Done():
			_ = file.Close()
			return nil, ctx.Err()
		case <-time.After(500 * time.Millisecond):
		}
	}
}

// compile writes the module's files and builds one program into a temporary
// file beside the target, so that a half-written binary is never found.
func (b *Builder) compile(ctx context.Context, p program, home, target string) error {
	src := filepath.Join(home, "src")
	files := map[string][]byte{"go.mod": p.module.mod, "go.sum": p.module.sum}
	if p.source != nil {
		dir := path.Base(p.pkg)
		if err := os.MkdirAll(filepath.Join(src, dir), 0o755); err != nil {
			return err
		}
		files[dir+"/main.go"] = p.source
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(src, name), content, 0o644); err != nil {
			return err
		}
	}
	goTool := goCommand{dir: src, reportProgress: func(now Progress) {
		now.Program = p.name
		b.reportProgress(now)
	}}
	total, err := goTool.list(ctx, p.pkg)
	if err != nil {
		return err
	}
	temporary := fmt.Sprintf("%s.%d", target, os.Getpid())
	defer func() { _ = os.Remove(temporary) }() // gone, when all went well
	if err := goTool.build(ctx, p.pkg, p.module.ldflags, temporary, total); err != nil {
		return err
	}
	return os.Rename(temporary, target)
}

func executable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}
