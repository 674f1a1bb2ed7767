package rights

import (
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/gateway"
	"github.com/dsvault/dsv/internal/protocol/request"
	"github.com/dsvault/dsv/tests/kit/core"
)

var (
	mine    = core.Path("shop", "DB")
	sibling = core.Path("shop", "OTHER")
	dev     = core.Path("shop/dev", "DB")
	prod    = core.Path("shop/prod", "DB")
)

// Each refusal is also that of the holders, since a gateway without checks gets it too.
func TestMembersRefuseByThemselves(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		c.put(mine, sibling, prod)
		one, _ := c.TokenWith("one", core.Rules("shop:DB=read,create,update,destroy"))
		most, _ := c.TokenWith("most", core.Rules("shop except shop/prod=update,destroy"))
		mixed, _ := c.TokenWith("mixed", core.Rules("shop=update", "shop except shop/prod=destroy"))
		const (
			limits = `PATCH /v1/ns/NS/limits {"max_versions":1}`
			config = `POST /v1/MOUNT/config {"max_versions":1}`
		)
		for _, lax := range []bool{false, true} {
			as := func(token dsv.Secret) client {
				if lax {
					return newClient(t, c.unchecked(), token)
				}
				return newClient(t, c.checked(), token)
			}
			as(one).want("GET "+native, mine, 200, "")
			as(one).want("GET "+native, sibling, 403, "")
			as(one).want(batch+`{"operations":[{"op":"get","key":"DB"},{"op":"get","key":"OTHER"}]}`, mine, 403, "")
			as(one).want(batch+`{"operations":[{"op":"put","key":"DB","text":"x"},{"op":"put","key":"OTHER","text":"x"}]}`, mine, 403, "")
			as(one).want("PATCH "+native+`/metadata {"max_versions":3}`, mine, 200, "")
			as(one).want(limits, mine, 403, "")
			as(most).want(limits, mine, 403, "")
			as(most).want(config, mine, 403, "")
			as(most).want(limits, dev, 200, "")
			as(mixed).want(limits, mine, 403, "")
			as(mixed).want(`PATCH /v1/ns/NS/limits {"cas_required":false}`, mine, 200, "")
		}

		// A precondition tells the version of its secret.
		s, err := c.unchecked().Auth.Authenticate(t.Context(), one)
		c.Must(err)
		op := dsv.Op{Kind: dsv.OpPut, Key: mine.Key, Value: dsv.SecretOf([]byte("guess"))}
		guess := gateway.Meta{Preconditions: []request.Precondition{{Key: sibling.Key, Version: 1}}}
		if _, err := c.gateway.Gateway.Secrets.Batch(t.Context(), s, mine.NS, []dsv.Op{op}, guess); dsv.KindOf(err) != dsv.KindDenied {
			t.Errorf("a precondition on a sibling: %v", err)
		}
		owner := newClient(t, c.checked(), c.Token)
		owner.want("GET "+native, mine, 200, `"version":1`)
		owner.want("GET /v1/ns/NS/limits", prod, 200, "")
	})
}

func TestRefusalsSayWhatIsMissing(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		token, _ := c.TokenWith("r", core.Rules("shop:DB=read", "shop except shop/prod=update"))
		as := newClient(t, c.checked(), token)
		as.want("GET "+native, sibling, 403, "lacks the right read on shop:OTHER")
		as.want("GET "+native, prod, 403, "lacks the right read in namespace shop/prod")
		as.want(`PATCH /v1/ns/NS/limits {"ttl_seconds":60}`, mine, 403, "update on some of the secrets in and below namespace shop")
		as.want(`POST /v1/sys/capabilities-self {"path":"shop/config"}`, mine, 200, `"capabilities":["read"]`)
		as.want("GET /v1/sys/mounts", mine, 200, `"shop/"`)
	})
}

func TestEnvFilesAreCheckedKeyByKey(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		c.put(mine, sibling)
		token, _ := c.TokenWith("r", core.Rules("shop:DB=read", "shop:NEW*=create,update", "shop:NEW1=read"))
		as := newClient(t, c.checked(), token)
		as.want(env+`{"text":"A=secret(DB)\nB=secret(OTHER)"}`, mine, 403, "OTHER")
		as.want(env+`{"text":"NEW1=enc('x')\nOTHER=enc('x')"}`, mine, 403, "OTHER")
		as.want("GET "+native, core.Path("shop", "NEW1"), 404, "")
		for range 2 { // The caller may read only one of the two values, and can still repeat the request.
			as.want(env+`{"text":"A=secret(DB)\nNEW1=enc('x')\nNEW2=enc('y')"}`, mine, 200, "value", "Idempotency-Key", "once")
		}
		as.want("GET "+native, core.Path("shop", "NEW1"), 200, `"version":1`)
	})
}

func TestAWatchFollowsItsRights(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		token, role := c.TokenWith("r", core.Rules("shop=watch"))
		stream := make(chan string)
		go func() {
			stream <- newClient(t, c.checked(), token).send("GET /v1/ns/NS/watch", mine, "Accept", "text/event-stream").Body.String()
		}()
		change := func(rule string, keys ...string) {
			role = c.PutRole(role, core.Rules(rule))
			for _, key := range keys {
				c.put(core.Path("shop", key))
			}
			time.Sleep(time.Second)
		}
		change("shop=watch")
		change("shop=watch", "FIRST")
		change("shop:SEEN*=watch", "HIDDEN1", "SEEN1")
		change("other=watch", "HIDDEN2")
		got := <-stream
		if !strings.Contains(got, "FIRST") || !strings.Contains(got, "SEEN1") || strings.Contains(got, "HIDDEN") {
			t.Error(got)
		}
	})
}

func TestAListThatWaitsHasTheNewRights(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		token, role := c.TokenWith("r", core.Rules("shop=list"))
		written, err := c.gateway.Put(mine, "value")
		c.Must(err)
		s, next := c.gateway.As(token), written.Position
		next.Offset++
		listed := make(chan dsv.Names)
		go func() {
			names, _ := c.gateway.Gateway.Secrets.List(t.Context(), s, mine.NS, dsv.ListOptions{Limit: 9, MinPosition: &next})
			listed <- names
		}()
		c.PutRole(role, core.Rules("shop:DB=list"))
		c.put(sibling)
		if got := (<-listed).Names; len(got) != 1 || got[0].Key != "DB" {
			t.Error(got)
		}
	})
}
