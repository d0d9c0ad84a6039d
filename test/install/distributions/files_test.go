package distributions

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	v1 "k8s.io/api/core/v1"
)

// file is one that a container sees.
type file struct {
	text string
	// origin says to a reader of the docs where it comes from.
	origin string
}

// files are those that the volumes bring into the container, by path. What names no
// file, such as an empty folder, is "" with a "/" at the end of its path.
func (d *distribution) files(w workload) (map[string]file, error) {
	all := map[string]file{}
	for _, mount := range w.container.VolumeMounts {
		i := slices.IndexFunc(w.pod.Volumes, func(v v1.Volume) bool { return v.Name == mount.Name })
		if i < 0 {
			return nil, fmt.Errorf("%s has no volume %s", w, mount.Name)
		}
		content, err := d.volume(w.namespace, w.pod.Volumes[i])
		if err != nil {
			return nil, fmt.Errorf("%s: volume %s: %w", w, mount.Name, err)
		}
		if mount.SubPath != "" {
			content = map[string]file{"": content[mount.SubPath]}
		} else if _, single := content[""]; !single {
			all[mount.MountPath+"/"] = file{}
		}
		for name, f := range content {
			all[path.Join(mount.MountPath, name)] = f
		}
	}
	return all, nil
}

// volume is what a volume has, by the path within it; "" where it is a file itself.
func (d *distribution) volume(namespace string, v v1.Volume) (map[string]file, error) {
	switch {
	case v.Secret != nil:
		return d.keys("Secret", namespace, v.Secret.SecretName, v.Secret.Items, v.Secret.Optional)
	case v.ConfigMap != nil:
		return d.keys("ConfigMap", namespace, v.ConfigMap.Name, v.ConfigMap.Items, v.ConfigMap.Optional)
	case v.Projected != nil:
		all := map[string]file{}
		for _, source := range v.Projected.Sources {
			if source.Secret == nil {
				return nil, fmt.Errorf("only Secrets are projected here")
			}
			part, err := d.keys("Secret", namespace, source.Secret.Name, source.Secret.Items, source.Secret.Optional)
			if err != nil {
				return nil, err
			}
			maps.Copy(all, part)
		}
		return all, nil
	case v.HostPath != nil:
		return d.hostPath(v.HostPath.Path), nil
	}
	return map[string]file{}, nil // an empty folder
}

// hostPath is what the node has at a path and below.
func (d *distribution) hostPath(root string) map[string]file {
	node := map[string]string{"/etc/ssl/certs/ca-certificates.crt": d.publicAuthorities()}
	maps.Copy(node, d.Host)
	all := map[string]file{}
	for name, text := range node {
		if below, found := strings.CutPrefix(name, path.Clean(root)); found && (below == "" || below[0] == '/') {
			all[strings.TrimPrefix(below, "/")] = file{text, fmt.Sprintf("the nodes' file `%s`", name)}
		}
	}
	return all
}

// publicAuthorities are those that images and nodes bring: the cloud's is among them, unless it is private.
func (d *distribution) publicAuthorities() string {
	if d.Private {
		return "# others\n"
	}
	return "${CA}"
}

// keys are those of a Secret or a ConfigMap, as a volume has them.
func (d *distribution) keys(kind, namespace, name string, items []v1.KeyToPath, optional *bool) (map[string]file, error) {
	data, found := d.data(kind, namespace, name)
	if !found && (optional == nil || !*optional) {
		return nil, fmt.Errorf("there is no %s %s/%s", kind, namespace, name)
	}
	all := map[string]file{}
	for key, text := range data {
		all[key] = file{text, fmt.Sprintf("%s `%s/%s`, key `%s`", kind, namespace, name, key)}
	}
	if len(items) == 0 {
		return all, nil
	}
	chosen := map[string]file{}
	for _, item := range items {
		f, found := all[item.Key]
		if !found {
			return nil, fmt.Errorf("%s %s/%s has no key %s", kind, namespace, name, item.Key)
		}
		chosen[item.Path] = f
	}
	return chosen, nil
}

func (d *distribution) data(kind, namespace, name string) (map[string]string, bool) {
	for _, object := range d.objects {
		switch o := object.(type) {
		case *v1.Secret:
			if kind == "Secret" && o.Namespace == namespace && o.Name == name {
				return o.StringData, true
			}
		case *v1.ConfigMap:
			if kind == "ConfigMap" && o.Namespace == namespace && o.Name == name {
				return o.Data, true
			}
		}
	}
	return nil, false
}

// environment is the container's, without what the kubelet adds for Services.
func (d *distribution) environment(w workload, node string) (map[string]string, error) {
	all := map[string]string{}
	for _, variable := range w.container.Env {
		value := variable.Value
		switch from := variable.ValueFrom; {
		case from == nil:
		case from.FieldRef != nil && from.FieldRef.FieldPath == "spec.nodeName":
			value = node
		case from.ConfigMapKeyRef != nil:
			data, _ := d.data("ConfigMap", w.namespace, from.ConfigMapKeyRef.Name)
			value = data[from.ConfigMapKeyRef.Key]
		default:
			return nil, fmt.Errorf("%s: %s has an unknown source", w, variable.Name)
		}
		all[variable.Name] = value
	}
	return all, nil
}

// reference is how a Pod's command names a variable of its environment.
var reference = regexp.MustCompile(`\$\((\w+)\)`)

// command is what the kubelet runs of an image without an entry point.
func command(w workload, environment map[string]string) []string {
	words := slices.Concat(w.container.Command, w.container.Args)
	for i, word := range words {
		words[i] = reference.ReplaceAllStringFunc(word, func(variable string) string {
			value, found := environment[variable[2:len(variable)-1]]
			if !found {
				return variable // as the kubelet leaves it
			}
			return value
		})
	}
	return words
}

// cloudConfig says where the cloud.conf of a program comes from.
func (d *distribution) cloudConfig(p program) (string, error) {
	w, err := d.find(p)
	if err != nil {
		return "", err
	}
	environment, err := d.environment(w, "")
	if err != nil {
		return "", err
	}
	files, err := d.files(w)
	if err != nil {
		return "", err
	}
	named := regexp.MustCompile(`--cloud-config=(\S+)`).FindStringSubmatch(strings.Join(command(w, environment), " "))
	if named == nil || files[named[1]].text == "" {
		return "", fmt.Errorf("%s: its cloud.conf is not found", w)
	}
	return files[named[1]].origin, nil
}
