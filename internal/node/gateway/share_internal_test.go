package gateway

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/limit"
)

// A request whose time is over is not told that its token has too much under way, if it has nothing.
func TestAnEmptyShareIsNotTooMany(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	if _, err := acquireTransit(ctx, new(limit.Queue), &Session{Caller: &auth.Caller{ID: "x"}}, 1024); dsv.KindOf(err) == dsv.KindTooMany {
		t.Error(err)
	}
}

// A request that runs out of time behind its own token's work is a 429, and a token that has gone quiet is forgotten.
func TestLimitsRefuseLateWaitersAndForgetTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := new(Secrets)
		s := &Session{Caller: &auth.Caller{ID: "x"}}
		for name, take := range map[string]func(context.Context) (func(), error){
			"turn":  func(ctx context.Context) (func(), error) { return c.AcquireCPU(ctx, s) },
			"bytes": func(ctx context.Context) (func(), error) { return acquireTransit(ctx, &c.readTransit, s, maxTransit) },
		} {
			release, err := take(t.Context())
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err = take(ctx)
			cancel()
			if dsv.KindOf(err) != dsv.KindTooMany {
				t.Errorf("%s: the second request got %v", name, err)
			}
			release()
		}
		<-time.After(maxCPUCooldown)
		if c.cpu.Len()+c.readTransit.Len() != 0 {
			t.Errorf("%d turns and %d reads are remembered", c.cpu.Len(), c.readTransit.Len())
		}
	})
}
