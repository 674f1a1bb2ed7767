package rights

import (
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

var base = core.Path("shop/base", "SHARED")

const (
	inheritBase = `PUT /v1/ns/NS/inherits {"inherits":["shop/base"]}`
	readAll     = "GET /v1/ns/NS/environment"
)

// A gateway without checks gets these refusals from the holders.
func TestInheritingGrantsNothing(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		c.put(base, dev, prod)
		newClient(t, c.checked(), c.Token).want(inheritBase, prod, 200, "")
		writer, _ := c.TokenWith("writer", core.Rules("shop/dev=update"))
		own, _ := c.TokenWith("own", core.Rules("shop/prod=read,list"))
		reader, _ := c.TokenWith("reader", core.Rules("shop=read,list"))
		for _, lax := range []bool{false, true} {
			as := func(token dsv.Secret) client {
				if lax {
					return newClient(t, c.unchecked(), token)
				}
				return newClient(t, c.checked(), token)
			}
			as(writer).want(`PUT /v1/ns/NS/inherits {"inherits":["shop/prod"]}`, dev, 403, "")
			as(reader).want(inheritBase, dev, 403, "")
			as(reader).want("DELETE /v1/ns/NS/inherits", prod, 403, "")
			as(reader).want(readAll, prod, 200, `"key":"SHARED"`)
			as(own).want(readAll, prod, 403, "")
			as(own).want(readAll+"?only=DB", prod, 403, "")
			as(own).want("GET "+native, prod, 200, "")
		}
		newClient(t, c.checked(), own).want("GET /v1/shop/data/prod/@all", prod, 403, "shop/base")
		outsider := newClient(t, c.checked(), writer)
		outsider.want("GET /v1/ns/NS/inherits", prod, 403, "")
		outsider.want("GET /v1/ns/NS/effect?op=put", base, 403, "")
		outsider.want("GET /v1/cluster/environments", prod, 200, `{"environments":[]}`)
	})
}

func TestALayerMustNotLockAReaderOut(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		c.put(base, dev, prod)
		c.TokenWith("whole", core.Rules("shop/prod=read,list", "shop/base=read"))
		c.TokenWith("one-key", core.Rules("shop/dev:DB=read"))
		owner := newClient(t, c.checked(), c.Token)
		owner.want(inheritBase, prod, 409, "token whole")
		owner.want(inheritBase, dev, 409, "token one-key")
		owner.want(`PUT /v1/ns/NS/inherits {"inherits":[]}`, prod, 200, "")
	})
}

func TestAnEffectNamesOnlyWhatTheCallerMayList(t *testing.T) {
	bubble(t, core.Options{}, func(t *testing.T, c cluster) {
		c.put(base)
		owner := newClient(t, c.checked(), c.Token)
		owner.want(inheritBase, prod, 200, "")
		owner.want(inheritBase, dev, 200, "")
		token, _ := c.TokenWith("developer", core.Rules("shop/base=read,list,delete", "shop/dev=list"))
		newClient(t, c.checked(), token).want("GET /v1/ns/NS/effect?op=delete&only=SHARED", base, 200,
			`{"environments":[{"namespace":"shop/dev","layers":["shop/base","shop/dev"],"keys":[{"key":"SHARED","before":"shop/base"}]}],"hidden":1}`)
		token, _ = c.TokenWith("writer", core.Rules("shop/prod=create"))
		newClient(t, c.checked(), token).want("GET /v1/ns/NS/effect?op=put&only=SHARED", prod, 200, `"after":"shop/prod","unknown":true`)
	})
}
