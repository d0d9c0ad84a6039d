package nodeconfig

import (
	"encoding/base64"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"sigs.k8s.io/yaml"

	"underlay/internal/lists"
)

// mergeParts lets several parts of one user data add up. By itself cloud-init keeps only the
// files and commands of the last (https://docs.cloud-init.io/en/latest/reference/merging.html).
const mergeParts = "dict(recurse_array,no_replace)+list(append)"

// CloudInit returns a cloud-config (https://docs.cloud-init.io/en/latest/reference/modules.html) whose header names
// its writer.
func (n Node) CloudInit(writer string) ([]byte, error) {
	var files []object
	for _, file := range n.allFiles() {
		written := object{"path": file.Path, "permissions": fmt.Sprintf("0%o", file.Mode), "content": file.Content}
		if file.Base64 {
			written["encoding"] = "base64"
			written["content"] = base64.StdEncoding.EncodeToString([]byte(file.Content))
		}
		files = append(files, written)
	}
	text, err := yaml.Marshal(object{"write_files": files, "runcmd": lists.Map(n.commands(), shellLine), "merge_how": mergeParts})
	if err != nil {
		return nil, fmt.Errorf("encode the cloud-config: %w", err)
	}
	return fmt.Appendf(nil, "#cloud-config\n# Written by %s.\n%s", writer, text), nil
}

// commands put the files into effect. They also make directories and set owners, which write_files knows only by
// name. Until then a file is root's, with its final mode.
func (n Node) commands() [][]string {
	var commands [][]string
	for _, dir := range n.Directories {
		mode := fmt.Sprintf("0%o", dir.Mode)
		commands = append(commands, []string{"install", "-d", "-m", mode, "-o", strconv.Itoa(dir.User), "-g", strconv.Itoa(dir.Group), dir.Path})
	}
	for _, file := range n.Files {
		if file.User != 0 || file.Group != 0 {
			commands = append(commands, []string{"chown", fmt.Sprintf("%d:%d", file.User, file.Group), file.Path})
		}
	}
	commands = append(commands, []string{"sysctl", "--system"}, []string{"systemctl", "daemon-reload"})
	for _, name := range n.enabledUnits() {
		if name == checkUnit {
			commands = append(commands, []string{"systemctl", "enable", name}, []string{"trap", checkAtExit, "EXIT"})
		} else {
			commands = append(commands, []string{"systemctl", "enable", "--now", name})
		}
	}
	return append(commands, []string{"sh", "-c", restartRunning})
}

// plainWord matches what a shell does not interpret.
var plainWord = regexp.MustCompile(`^[\w./:-]+$`)

// shellLine returns a command as one string. runcmd also takes lists, but Cluster API's preKubeadmCommands does not.
func shellLine(command []string) string {
	return strings.Join(lists.Map(command, func(word string) string {
		if plainWord.MatchString(word) {
			return word
		}
		return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}), " ")
}

// checkAtExit makes cloud-init report an error. All commands of all parts are one script, of which only the last
// status counts, and a later part may install what the node still lacks.
const checkAtExit = "systemctl restart " + checkUnit + " || { journalctl -b -o cat -u " + checkUnit + "; exit 1; }"

// restartRunning has what runs already read the new settings. try-restart would fail for what is not installed yet.
const restartRunning = "for unit in containerd kubelet; do ! systemctl -q is-active $unit || systemctl restart $unit || exit; done"
