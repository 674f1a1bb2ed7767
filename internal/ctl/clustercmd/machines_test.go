package clustercmd

import (
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv/internal/operator/machine"
	"github.com/dsvault/dsv/tests/kit/need"
)

func TestOnlyAMissingShareDoesNotStopADelivery(t *testing.T) {
	need.Program(t, "sh")
	for code, goesOn := range map[string]bool{"6": true, "5": false} {
		d := Delivery{SSH: machine.SSH("sh -c 'echo a banner >&2; exit " + code + "'"), LacksShare: new(atomic.Bool)}
		if _, err := d.send(t.Context(), "m1", nil); (err == nil) != goesOn || d.LacksShare.Load() != goesOn {
			t.Errorf("exit code %s gives %v", code, err)
		}
	}
}
