package migration

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
)

// OutsideAPIError is the error for a file that the API server does not have: it is stored on a node, or its volume is
// populated when the Pod starts.
type OutsideAPIError struct {
	// HostPath is the path of the file on each node, or "" if it is not a host file.
	HostPath string
	volume   string
}

// Error describes where the file is.
func (e *OutsideAPIError) Error() string {
	if e.HostPath != "" {
		return "it is stored on the nodes, at " + e.HostPath
	}
	return "it is in " + e.volume + ", which cannot be read from here"
}

// pod is what a container of a Pod sees: its environment and its files, read when they are asked for.
// Nothing of it is ever written anywhere.
type pod struct {
	kubernetes kubernetes.Interface
	namespace  string
	spec       *v1.PodSpec
	container  *v1.Container
	env        map[string]string
	secrets    map[string]map[string][]byte // by name; nil where there is none
	configMaps map[string]map[string][]byte
	// readHost reads a file of the node; nil anywhere else than on a node.
	readHost func(path string) ([]byte, error)
	// unread are Secrets and ConfigMaps that could not be read.
	unread error
}

func openPod(ctx context.Context, client kubernetes.Interface, namespace string, spec *v1.PodSpec, container *v1.Container) (*pod, error) {
	p := &pod{
		kubernetes: client, namespace: namespace, spec: spec, container: container, env: map[string]string{},
		secrets: map[string]map[string][]byte{}, configMaps: map[string]map[string][]byte{},
	}
	for _, source := range container.EnvFrom {
		var data map[string][]byte
		switch {
		case source.SecretRef != nil:
			data = p.secret(ctx, source.SecretRef.Name)
		case source.ConfigMapRef != nil:
			data = p.configMap(ctx, source.ConfigMapRef.Name)
		}
		for key, value := range data {
			p.env[source.Prefix+key] = string(value)
		}
	}
	for i := range container.Env {
		if value, ok := p.value(ctx, &container.Env[i]); ok {
			p.env[container.Env[i].Name] = value
		}
	}
	return p, p.unread
}

// value is that of a variable. What only a running Pod has, such as its name, is left out.
func (p *pod) value(ctx context.Context, variable *v1.EnvVar) (string, bool) {
	from := variable.ValueFrom
	switch {
	case from == nil:
		return expand(variable.Value, p.lookup), true
	case from.SecretKeyRef != nil:
		value, ok := p.secret(ctx, from.SecretKeyRef.Name)[from.SecretKeyRef.Key]
		return string(value), ok
	case from.ConfigMapKeyRef != nil:
		value, ok := p.configMap(ctx, from.ConfigMapKeyRef.Name)[from.ConfigMapKeyRef.Key]
		return string(value), ok
	case from.FieldRef != nil && from.FieldRef.FieldPath == "metadata.namespace":
		return p.namespace, true
	}
	return "", false
}

func (p *pod) lookup(name string) (string, bool) {
	value, ok := p.env[name]
	return value, ok
}

func (p *pod) secret(ctx context.Context, name string) map[string][]byte {
	if data, known := p.secrets[name]; known {
		return data
	}
	found, err := p.kubernetes.CoreV1().Secrets(p.namespace).Get(ctx, name, metav1.GetOptions{})
	p.note(err, "Secret", name)
	if err == nil {
		p.secrets[name] = found.Data
	}
	return p.secrets[name]
}

func (p *pod) configMap(ctx context.Context, name string) map[string][]byte {
	if data, known := p.configMaps[name]; known {
		return data
	}
	found, err := p.kubernetes.CoreV1().ConfigMaps(p.namespace).Get(ctx, name, metav1.GetOptions{})
	p.note(err, "ConfigMap", name)
	if err == nil {
		data := map[string][]byte{}
		for key, text := range found.Data {
			data[key] = []byte(text)
		}
		for key, content := range found.BinaryData {
			data[key] = content
		}
		p.configMaps[name] = data
	}
	return p.configMaps[name]
}

// note records an error. NotFound is ignored, because the container does not see that object either.
func (p *pod) note(err error, kind, name string) {
	if err != nil && !apierrors.IsNotFound(err) && p.unread == nil {
		p.unread = fmt.Errorf("read %s %s/%s: %w", kind, p.namespace, name, err)
	}
}

// read gives the content of a file as the container sees it. The error is fs.ErrNotExist
// for a file that is not there, and an OutsideAPIError for one that cannot be read from here.
func (p *pod) read(ctx context.Context, file string) ([]byte, error) {
	if !path.IsAbs(file) {
		file = path.Join("/", p.container.WorkingDir, file)
	}
	file = path.Clean(file)
	mount, below := p.mount(file)
	if mount == nil {
		return nil, &fs.PathError{Op: "open", Path: file, Err: fs.ErrNotExist}
	}
	inside := path.Join(cmp.Or(mount.SubPath, expand(mount.SubPathExpr, p.lookup)), below)
	at := slices.IndexFunc(p.spec.Volumes, func(v v1.Volume) bool { return v.Name == mount.Name })
	if at < 0 {
		return nil, &fs.PathError{Op: "open", Path: file, Err: fs.ErrNotExist}
	}
	content, err := p.readVolume(ctx, &p.spec.Volumes[at], inside)
	if p.unread != nil {
		return nil, p.unread
	}
	if err == nil && content == nil {
		return nil, &fs.PathError{Op: "open", Path: file, Err: fs.ErrNotExist}
	}
	return content, err
}

// mount finds the mount that a file is in, and its path below that.
func (p *pod) mount(file string) (found *v1.VolumeMount, below string) {
	for i := range p.container.VolumeMounts {
		mount := &p.container.VolumeMounts[i]
		at := path.Clean(mount.MountPath)
		rest, inside := strings.CutPrefix(file, strings.TrimSuffix(at, "/")+"/")
		if !inside && file != at || found != nil && len(path.Clean(found.MountPath)) > len(at) {
			continue
		}
		if found = mount; file == at {
			rest = ""
		}
		below = rest
	}
	return found, below
}

// readVolume gives the file at a path of a volume; nil where it has none.
func (p *pod) readVolume(ctx context.Context, volume *v1.Volume, inside string) ([]byte, error) {
	switch {
	case volume.Secret != nil:
		return pick(p.secret(ctx, volume.Secret.SecretName), volume.Secret.Items, inside), nil
	case volume.ConfigMap != nil:
		return pick(p.configMap(ctx, volume.ConfigMap.Name), volume.ConfigMap.Items, inside), nil
	case volume.Projected != nil:
		for _, source := range slices.Backward(volume.Projected.Sources) { // the last one wins
			var content []byte
			switch {
			case source.Secret != nil:
				content = pick(p.secret(ctx, source.Secret.Name), source.Secret.Items, inside)
			case source.ConfigMap != nil:
				content = pick(p.configMap(ctx, source.ConfigMap.Name), source.ConfigMap.Items, inside)
			}
			if content != nil {
				return content, nil
			}
		}
		return nil, nil
	case volume.HostPath != nil && p.readHost != nil:
		if content, err := p.readHost(path.Join(volume.HostPath.Path, inside)); err == nil {
			return content, nil
		}
		fallthrough // only other nodes have it, or only root may read it
	case volume.HostPath != nil:
		return nil, &OutsideAPIError{HostPath: path.Join(volume.HostPath.Path, inside)}
	}
	return nil, &OutsideAPIError{volume: "volume " + volume.Name}
}

// pick finds the key that is at a path: all keys by their names, or the items alone.
func pick(data map[string][]byte, items []v1.KeyToPath, inside string) []byte {
	if len(items) == 0 {
		return fileContent(data, inside)
	}
	for _, item := range items {
		if path.Clean(item.Path) == inside {
			return fileContent(data, item.Key)
		}
	}
	return nil
}

// fileContent distinguishes an empty file from a missing one.
func fileContent(data map[string][]byte, key string) []byte {
	content, ok := data[key]
	if ok && content == nil {
		return []byte{}
	}
	return content
}

// keyAt is the key that an item puts at a path.
func keyAt(items []v1.KeyToPath, inside string) string {
	for _, item := range items {
		if path.Clean(item.Path) == inside {
			return item.Key
		}
	}
	return inside
}
