package gatewayenv_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/node/gatewayenv"
	shared "github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/long"
)

// A job with a fixed idempotency key has lost many races. Once the others are quiet, it must get through.
func TestTheKeyOfAFileOutlastsRefusals(t *testing.T) {
	long.Only(t)
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		n, i := c.Nodes[0], 0
		run := func(other func()) error {
			_, err := gatewayenv.Process(ctx, between{n.Gateway.Secrets, other}, n.Session(), request(dsv.EnvRequest{Text: []byte("A=enc(\"a\")\nU=secret(U)\n")}, "k"))
			return err
		}
		put(t, n, "U", "0")
		for range 9 {
			kind(t, "busy", run(func() { i++; put(t, n, "U", fmt.Sprint(i)) }), dsv.KindPrecondition)
		}
		c.Must(run(func() {}))
	})
}

// overtaken lets something happen just after a file has first found its idempotency key unused.
type overtaken struct {
	*gateway.Secrets
	by func()
}

func (o overtaken) IdempotencyKeyState(s *gateway.Session, ns dsv.Namespace, key string) (shared.KeyState, error) {
	defer o.by()
	return o.Secrets.IdempotencyKeyState(s, ns, key)
}

// A file that is sent twice is not answered with the write of its twin, and with what it has read before that.
func TestAFileThatItsTwinOvertakesReadsAgain(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c *core.Cluster) {
		a, b, y := c.Nodes[0], c.Nodes[1], core.Path("app", "Y")
		_, err := a.Put(y, "y1")
		c.Must(err)
		q := request(dsv.EnvRequest{Text: []byte("X=enc(\"x\")\nY=secret(Y)\n")}, "k")
		e, err := gatewayenv.Process(ctx, overtaken{b.Gateway.Secrets, sync.OnceFunc(func() {
			_, err := a.Put(y, "y2")
			c.Must(err)
			_, err = gatewayenv.Process(ctx, a.Gateway.Secrets, a.Session(), q)
			c.Must(err)
			time.Sleep(10 * time.Millisecond)
		})}, b.Session(), q)
		if err != nil || !strings.Contains(string(e.Rendered), "Y=y2") {
			t.Errorf("%q, %v", e.Rendered, err)
		}
	})
}
