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

	"underlay/sandbox/gocommand"
)

// Binaries are executables by program name.
type Binaries map[string]string

// Builder builds upstream programs from source. An existing binary of the pinned version is reused.
type Builder struct {
	// Cache is the folder that keeps <module>/<version>/{src,bin,quick}.
	// Empty means the folder "underlay" of os.UserCacheDir.
	Cache string
	// Assets is a directory with binaries that are used instead of building them.
	Assets string
	// Quick builds without optimization, in less time. Only a Builder with Quick uses such binaries.
	Quick bool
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

// BuildQuick is Build for the demo and the quick tests: what is missing is built without optimization.
func BuildQuick(ctx context.Context, progress func(Progress), names ...string) (Binaries, error) {
	b := &Builder{Assets: os.Getenv("KUBEBUILDER_ASSETS"), Quick: true, Progress: progress}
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
	return b.provide(ctx, wanted...)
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

// target is where this Builder puts a binary.
func (b *Builder) target(p program) string {
	if b.Quick {
		return filepath.Join(b.home(p), "quick", p.name)
	}
	return filepath.Join(b.home(p), "bin", p.name)
}

// find returns the path of a binary that is there already, or "".
func (b *Builder) find(p program) string {
	if ready := filepath.Join(b.Assets, p.name); b.Assets != "" && executable(ready) {
		return ready
	}
	for _, built := range []string{filepath.Join(b.home(p), "bin", p.name), b.target(p)} {
		if executable(built) {
			return built
		}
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

// provide finds or builds programs of one module.
func (b *Builder) provide(ctx context.Context, wanted ...program) (Binaries, error) {
	binaries := Binaries{}
	missing := b.collect(wanted, binaries, Found)
	if len(missing) == 0 {
		return binaries, nil
	}
	name := nameOf(missing)
	if _, err := exec.LookPath("go"); err != nil {
		return nil, fmt.Errorf("build %s: the go command is needed once and is not in PATH; or set KUBEBUILDER_ASSETS to a folder with %s: %w",
			name, missing[0].name, err)
	}
	unlock, err := b.lock(ctx, b.home(missing[0]), missing[0])
	if err != nil {
		return nil, fmt.Errorf("build %s: %w", name, err)
	}
	defer unlock()
	missing = b.collect(missing, binaries, Found) // another process may have built some while this one waited
	if len(missing) == 0 {
		return binaries, nil
	}
	if err := b.compile(ctx, missing); err != nil {
		return nil, fmt.Errorf("build %s: %w", name, err)
	}
	b.collect(missing, binaries, Built)
	return binaries, nil
}

// collect adds the programs that exist to binaries, and reports them in a phase.
func (b *Builder) collect(wanted []program, binaries Binaries, phase Phase) (missing []program) {
	for _, p := range wanted {
		found := b.find(p)
		if found == "" {
			missing = append(missing, p)
			continue
		}
		binaries[p.name] = found
		b.reportProgress(Progress{Phase: phase, Program: p.name, Path: found})
	}
	return missing
}

// nameOf names programs that are built together.
func nameOf(together []program) string {
	if len(together) == 1 {
		return together[0].name
	}
	return together[0].module.name
}

// lock holds the module's folder; the lock ends with the process at the latest.
func (b *Builder) lock(ctx context.Context, home string, p program) (unlock func(), err error) {
	if err := os.MkdirAll(filepath.Dir(b.target(p)), 0o755); err != nil {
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

// compile builds programs with one go command, which links one while it compiles the next. It builds into a
// temporary folder, so that a half-written binary is never found. The module's lock is held.
func (b *Builder) compile(ctx context.Context, missing []program) error {
	home := b.home(missing[0])
	goTool := goCommand{dir: filepath.Join(home, "src"), flags: gocommand.Variant, reportProgress: func(now Progress) {
		now.Program = nameOf(missing)
		b.reportProgress(now)
	}}
	if b.Quick {
		goTool.flags = gocommand.Quick
	}
	var packages []string
	for _, p := range missing {
		if err := writeSource(goTool.dir, p); err != nil {
			return err
		}
		packages = append(packages, p.pkg)
	}
	total, err := goTool.list(ctx, packages...)
	if err != nil {
		return err
	}
	temporary := filepath.Join(home, "unfinished") + "/"
	if err := os.RemoveAll(temporary); err != nil { // that of a killed build
		return err
	}
	defer func() { _ = os.RemoveAll(temporary) }()
	if err := goTool.build(ctx, packages, missing[0].module.ldflags, temporary, total); err != nil {
		return err
	}
	for _, p := range missing {
		if err := os.Rename(temporary+p.output(), b.target(p)); err != nil {
			return err
		}
	}
	return nil
}

// writeSource writes the files of a program and its module into a folder.
func writeSource(src string, p program) error {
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
	return nil
}

func executable(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && info.Mode()&0o111 != 0
}
