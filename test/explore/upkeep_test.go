package explore

import (
	"fmt"
	"testing"

	"underlay/internal/testing/skip"
)

// In these cases, a rule that only avoided unusable nodes would harm the Service.
func TestUpkeep_FewUsableNodes(t *testing.T) {
	skip.Slow(t)
	for name, steps := range map[string]string{
		"all nodes are cordoned":       "zone a cordon",
		"all but one are cordoned":     "zone a cordon\nnode node-0 uncordon",
		"no node is Ready":             "zone a unready",
		"no node has a network plugin": "zone a vanish\nnode node-6 boot\nnode node-7 boot",
		"the control plane is down":    "silence 5m",
	} {
		for _, world := range []string{"amphora groups", "amphora groups limit=2", "ovn", "ovn limit=5"} {
			t.Run(world+", "+name, func(t *testing.T) {
				replay(t, fmt.Sprintf("%s nodes=6\ncreate shop/web\nrest\n%s", world, steps))
			})
		}
	}
}
