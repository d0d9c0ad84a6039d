package migration

import (
	"cmp"
	"context"
	"fmt"
	"path"
	"slices"
	"strconv"

	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"underlay/internal/lists"
	"underlay/pkg/volumes/block"
)

// container holds the container fields that a move changes and a rollback restores.
type container struct {
	Name    string   `json:"name"`
	Image   string   `json:"image"`
	Command []string `json:"command"`
	Args    []string `json:"args"`
	// User is the container's own runAsUser.
	User *int64 `json:"user,omitempty"`
	// Plain: the container has no securityContext.
	Plain bool `json:"plain,omitempty"`
	// Variables are those that Command and Args need. They are not restored.
	Variables []string `json:"variables,omitempty"`
}

func containerOf(c *v1.Container) container {
	one := container{Name: c.Name, Image: c.Image, Command: c.Command, Args: c.Args, Plain: c.SecurityContext == nil, Variables: usedVariables(c)}
	if c.SecurityContext != nil {
		one.User = c.SecurityContext.RunAsUser
	}
	return one
}

// Edit is one thing that changes in an object, as lines of its YAML.
type Edit struct {
	// What explains the edit, unless it is obvious.
	What string `json:"what"`
	// Old and New are the lines, without their indentation.
	Old []string `json:"old,omitempty"`
	New []string `json:"new,omitempty"`
}

// Change is what Underlay's image needs in a workload.
type Change struct {
	Edits []Edit
	// Notes are informational. Problems prevent Underlay from starting.
	Notes, Problems []string
	// Unchecked describes what the change removes or keeps without knowing its effect.
	Unchecked []string
	after     []container
}

// Running is a workload with the configuration of its program.
type Running struct {
	*Workload
	// Args are the arguments of the program, with their variables filled in.
	Args     []string
	Settings Settings
	pod      *pod
	// pods has the environment of each container that runs the program, by the container's name.
	pods map[string]*pod
}

// Open reads the configuration of a workload's program: its flags, environment and files. With an error, the
// result has what could be read; a variable that could not be read stays in the flags as $(NAME).
func (w *Workload) Open(ctx context.Context, client kubernetes.Interface) (*Running, error) {
	r := &Running{Workload: w, pods: map[string]*pod{}}
	var unread error
	for _, at := range w.Containers {
		c := &w.Pod.Containers[at]
		p, err := openPod(ctx, client, w.Meta.Namespace, &w.Pod, c)
		r.pods[c.Name], unread = p, cmp.Or(unread, err)
	}
	r.pod = r.pods[w.Container().Name]
	args, err := r.argsOf(containerOf(w.Container()))
	if err != nil {
		return r, fmt.Errorf("%s: %w", w, err)
	}
	r.Args, r.Settings = args, w.Program.settings(args)
	return r, unread
}

// argsOf returns the arguments of the program in one of its containers, with their variables filled in.
func (r *Running) argsOf(c container) ([]string, error) {
	how, err := r.Program.read(words{command: c.Command, args: c.Args})
	return lists.Map(how.args, func(arg string) string { return expand(arg, r.pods[c.Name].lookup) }), err
}

// settingsOf returns the flags of the program in one of its containers. They are empty if its command cannot be read.
func (r *Running) settingsOf(c container) Settings {
	args, _ := r.argsOf(c)
	return r.Program.settings(args)
}

// CheckAttachMode returns an error if a container of the CSI driver attaches volumes in a way that Underlay does not
// support.
func (r *Running) CheckAttachMode() error {
	for _, c := range r.containers() {
		if err := block.CheckAttachMode(r.settingsOf(c).Get("attach-mode", block.AttachModeNova)); err != nil {
			return err
		}
	}
	return nil
}

// OnNode says that this process runs on a node of the workload, and reads that node's files with read.
func (r *Running) OnNode(read func(path string) ([]byte, error)) { r.pod.readHost = read }

// ReadFile returns a file as the container sees it. The error is an OutsideAPIError where the API server does not have it.
func (r *Running) ReadFile(ctx context.Context, file string) ([]byte, error) {
	return r.pod.read(ctx, file)
}

// Variable returns the value of an environment variable of the container.
func (r *Running) Variable(name string) string { return r.pod.env[name] }

// Change returns the changes that Underlay's image requires. more lists additional flags to set.
func (r *Running) Change(image string, more ...string) Change {
	var c Change
	for _, at := range r.Containers {
		c.container(r, &r.Pod.Containers[at], image, more)
	}
	for _, sidecar := range r.unknownSidecars() {
		c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s has the unknown container %s (%s), which stays and may depend on the old program.", r, sidecar.Name, sidecar.Image))
	}
	return c
}

func (c *Change) container(r *Running, from *v1.Container, image string, more []string) {
	before, after := containerOf(from), containerOf(from)
	after.Image = image
	c.edit("", []string{"image: " + scalar(before.Image)}, []string{"image: " + scalar(image)})
	how, err := r.Program.read(wordsOf(from))
	if err != nil {
		c.Problems = append(c.Problems, fmt.Sprintf("%s, container %s: %v. Write its command as a list of words, without a shell.", r, from.Name, err))
		c.Unchecked = append(c.Unchecked, fmt.Sprintf("the flags of %s, container %s, could not be read.", r, from.Name))
		return
	}
	keeps := how.direct || wordsOf(from).script() != "" && r.Program == Driver && len(how.rest) > 0
	if len(from.Command)+len(from.Args) > 0 && !keeps {
		after.Command, after.Args = []string{r.Program.path()}, how.args
		c.edit("Underlay's image has the program at "+r.Program.path()+", and neither an entrypoint nor a shell",
			append(list("command", before.Command), list("args", before.Args)...), append(list("command", after.Command), list("args", after.Args)...))
		for _, line := range how.rest {
			c.Unchecked = append(c.Unchecked, r.String()+" loses this command of its shell script: "+line)
		}
	}
	if keeps && !how.direct {
		c.Notes = append(c.Notes, r.String()+" keeps its shell script: only the image of manifests/image/Containerfile.csi has a shell.")
	}
	c.checkFlags(r, &after, keeps && !how.direct)
	if len(more) > 0 {
		after.Args = append(slices.Clone(after.Args), more...)
		c.edit("Keeps features off that were off before", nil, items(more))
	}
	if root := int64(0); r.needsRoot(from) {
		after.User = &root
		c.edit("The old image runs as root, and only root can read the mounted files", nil, []string{"securityContext:", "  runAsUser: 0"})
	}
	c.after = append(c.after, after)
}

// checkFlags removes the flags that Underlay does not have from a container, and reports those that it cannot remove or
// that have an invalid value. inScript is true if the container keeps its shell script.
func (c *Change) checkFlags(r *Running, after *container, inScript bool) {
	settings := r.settingsOf(*after)
	if settings.ValidationErr != nil {
		c.Problems = append(c.Problems, "Underlay does not accept the flags of "+r.String()+": "+settings.ValidationErr.Error())
	}
	if !inScript {
		unknown := func(name string) bool { return slices.Contains(settings.Unknown, name) }
		command, left := without(after.Command, unknown)
		args, others := without(after.Args, unknown)
		if left = append(left, others...); len(left) > 0 {
			c.edit("Underlay does not have these flags, and would not start", items(left), nil)
			after.Command, after.Args = command, args
		}
	}
	remaining := r.settingsOf(*after).Unknown
	for _, name := range lists.Unique(settings.Unknown) {
		flag := "--" + name
		if len(name) == 1 {
			flag = "-" + name
		}
		if !slices.Contains(remaining, name) {
			c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s has the unknown flag %s, which is removed.", r, flag))
			continue
		}
		c.Unchecked = append(c.Unchecked, fmt.Sprintf("%s has the unknown flag %s.", r, flag))
		c.Problems = append(c.Problems, fmt.Sprintf("Underlay would not start with the flag %s of %s. Remove it from the shell script or variable that sets it.", flag, r))
	}
}

func (c *Change) edit(what string, before, after []string) {
	c.Edits = append(c.Edits, Edit{What: what, Old: before, New: after})
}

// list writes a list of words as YAML; nothing for none.
func list(key string, words []string) []string {
	if len(words) == 0 {
		return nil
	}
	return append([]string{key + ":"}, items(words)...)
}

func items(words []string) []string {
	all := make([]string, len(words))
	for i, word := range words {
		all[i] = "- " + scalar(word)
	}
	return all
}

// scalar formats text as a YAML scalar, quoted if necessary.
func scalar(text string) string {
	var back []any
	if err := yaml.Unmarshal([]byte("- "+text), &back); err == nil && len(back) == 1 && back[0] == text {
		return text
	}
	return strconv.Quote(text)
}

// needsRoot reports whether the container runs as its image's default user and mounts files that only root may read.
// That user is root in the old image, but not in Underlay's controller manager image.
func (r *Running) needsRoot(c *v1.Container) bool {
	pod := r.Pod.SecurityContext
	own := c.SecurityContext
	if r.Program != ControllerManager || own != nil && (own.RunAsUser != nil || own.RunAsNonRoot != nil && *own.RunAsNonRoot) ||
		pod != nil && (pod.RunAsUser != nil || pod.RunAsNonRoot != nil && *pod.RunAsNonRoot) {
		return false
	}
	group := pod != nil && pod.FSGroup != nil
	for _, name := range []string{"cloud-config", "kubeconfig", "authentication-kubeconfig", "authorization-kubeconfig", "tls-cert-file", "tls-private-key-file", "client-ca-file"} {
		file := r.Settings.Given[name]
		if file == "" {
			continue
		}
		mount, _ := r.pod.mount(path.Clean(file))
		if mount == nil {
			continue
		}
		at := slices.IndexFunc(r.Pod.Volumes, func(v v1.Volume) bool { return v.Name == mount.Name })
		if at >= 0 && rootOnly(&r.Pod.Volumes[at], group) {
			return true
		}
	}
	return false
}

// rootOnly reports whether only root is guaranteed to be able to read a volume.
func rootOnly(volume *v1.Volume, group bool) bool {
	var mode *int32
	switch {
	case volume.HostPath != nil:
		return true
	case volume.Secret != nil:
		mode = volume.Secret.DefaultMode
	case volume.ConfigMap != nil:
		mode = volume.ConfigMap.DefaultMode
	case volume.Projected != nil:
		mode = volume.Projected.DefaultMode
	}
	return mode != nil && *mode&0o004 == 0 && !group
}
