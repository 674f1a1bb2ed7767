package rollout

import (
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/operator/bundle"
)

func TestAnOldClusterIsUpgradedOnlyWhileAllNodesAreStopped(t *testing.T) {
	for level, supported := range map[int]int{3: 3, 6: 8, 7: 7} {
		withFleet(t, func(t *testing.T, f *fleet) {
			f.level, f.supported = level, supported
			for _, host := range []string{"m1", "m2", "m3", "m4", "m5"} {
				f.expectRefusal(f.update("2"), "systemctl stop dsvnode")
				f.hosts[host].processes[bundle.Node].stopped = true
			}
			f.expect(f.update("2"), "m1 node, m2 node, m3 node, m4 node, m5 node, "+
				"m1 keeper, m2 keeper, m3 keeper, m1 broker, m2 broker, m3 broker")
			f.checkVersion("2")
			if strings.Contains(f.said, "takes no writes") != (level < 7) {
				t.Errorf("at level %d, the command said:\n%s", level, f.said)
			}
		})
	}
}
