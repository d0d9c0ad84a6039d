package config

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"

	"underlay/internal/smallfile"
)

// maxSize limits the size of a configuration file in bytes. A typical one has a few kilobytes.
const maxSize = 1 << 17

// Env is the environment of a configuration file: variables and other files. The zero Env has no
// variables and reads no files.
type Env struct {
	// LookupEnv returns an environment variable and whether it is set.
	LookupEnv func(name string) (string, bool)
	// ReadFile returns the content of a file. If it is nil, no files are read and missing ones are
	// not reported.
	ReadFile func(path string) ([]byte, error)
	// CloudsDirs are searched for clouds.yaml, in this order.
	CloudsDirs []string
	// Dir is the directory of the configuration. Files for TLS that do not exist at their path are
	// taken from there by name: the paths are those in the cluster's Pods. "" disables that.
	Dir string
	// InspectOnly is true if the configuration is checked here and used on another machine.
	// clouds-file is then taken from Dir too, and files there may be in subdirectories named as in
	// their paths.
	InspectOnly bool
}

// OSEnv returns the environment of this process. The directories for clouds.yaml are those of
// openstacksdk:
// https://docs.openstack.org/openstacksdk/latest/user/config/configuration.html#config-files.
func OSEnv() Env {
	env := Env{LookupEnv: os.LookupEnv, ReadFile: smallfile.Read, CloudsDirs: []string{"."}}
	if dir, err := os.UserConfigDir(); err == nil {
		env.CloudsDirs = append(env.CloudsDirs, filepath.Join(dir, "openstack"))
	}
	env.CloudsDirs = append(env.CloudsDirs, "/etc/openstack")
	return env
}

func (e Env) lookup(name string) string {
	if e.LookupEnv == nil {
		return ""
	}
	value, _ := e.LookupEnv(name)
	return value
}

// Load reads a configuration file. Missing values come from the environment of this process and
// clouds.yaml. The Config is never nil, but must not be used if Report.Err returns an error.
func Load(path string) (*Config, Report) { return load(path, OSEnv()) }

// Inspect reads a configuration file like Load, to check it on another machine than the one that
// uses it.
func Inspect(path string) Report {
	env := OSEnv()
	env.InspectOnly = true
	_, report := load(path, env)
	return report
}

func load(path string, env Env) (*Config, Report) {
	text, err := smallfile.ReadUpTo(path, maxSize)
	if err != nil {
		return unreadable(path, err)
	}
	env.Dir = filepath.Dir(path)
	config, report := Read(bytes.NewReader(text), path, env)
	for _, name := range globalSection.names(config) {
		g := globalSection.holder(config, name).(*Global)
		g.WatchFiles = append([]string{path}, g.WatchFiles...)
	}
	return config, report
}

// Read reads a configuration from r; name identifies it in problems. The Config is never nil and
// has defaults for invalid values. It must not be used if Report.Err returns an error.
func Read(r io.Reader, name string, env Env) (*Config, Report) {
	text, err := smallfile.ReadAll(r, maxSize)
	if err != nil {
		return unreadable(name, err)
	}
	rd := &reader{name: name, env: env, config: &Config{}}
	rd.read(Decode(text))
	rd.report.sort()
	return rd.config, rd.report
}

func unreadable(name string, err error) (*Config, Report) {
	return &Config{}, Report{Problems: []Problem{{
		Severity: Error, File: name, Message: "cannot read the file: " + cause(err),
		Advice: readAdvice(err, "check the path and its permissions"),
	}}}
}

// readAdvice returns what to do about a file that cannot be read: the usual advice, unless it is no such file at all.
func readAdvice(err error, usual string) string {
	if errors.As(err, &smallfile.TooLargeError{}) {
		return "check that it is the right file"
	}
	return usual
}
