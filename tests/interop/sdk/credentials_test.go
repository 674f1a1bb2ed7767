package sdk

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func TestATokenIsReplaced(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		file := filepath.Join(t.TempDir(), "token")
		issue := func() dsv.TokenRef {
			child, err := operator.CreateChildToken(t.Context(), time.Hour)
			check(t, err)
			check(t, os.WriteFile(file, append(child.Token.Reveal(), '\n'), 0o600))
			return dsv.TokenRef{Accessor: child.Accessor}
		}
		old := issue()
		d := l.start(t, "DSV_TOKEN_FILE="+file)
		d.createAndRead("BEFORE")
		newer := issue()
		check(t, operator.RevokeChild(t.Context(), old))
		d.createAndRead("AFTER")

		// The client has indeed moved to the newer token.
		check(t, operator.RevokeChild(t.Context(), newer))
		check(t, cluster.Retry(t.Context(), time.Minute, func() error {
			d.send(request{Op: "get", Key: "AFTER"})
			if got := d.receive(); got.Error != "unauthenticated" {
				return dsv.Invalid("token", "is not refused: "+got.Detail)
			}
			return nil
		}))
	})
}

func TestALoginExpires(t *testing.T) {
	const life = 4 * time.Second
	key := issuer.NewKey("ES256")
	jobs := dsv.Issuer{Kind: dsv.IssuerJWT, Issuer: "ci", Keys: issuer.JWKS(key)}
	jobs.Name = "jobs"
	check(t, nodes.Trust(t.Context(), jobs, "job", life))

	inEachLanguage(t, func(t *testing.T, l language) {
		var logins atomic.Int64
		var refusesNext atomic.Bool
		proxy := startProxy(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.URL.Path == "/v1/login" {
				logins.Add(1)
			} else if refusesNext.Swap(false) {
				r.Header.Set("Authorization", "Bearer dsv."+strings.Repeat("a", 60))
			}
			node.ServeHTTP(w, r)
		})
		file := filepath.Join(t.TempDir(), "jwt")
		jwt := key.Sign(issuer.Claims{"iss": "ci", "aud": "dsv", "sub": "job"})
		check(t, os.WriteFile(file, []byte(jwt+"\n"), 0o600))
		d := l.start(t, addresses(proxy), "DSV_TOKEN_FILE=", "DSV_JWT_FILE="+file)
		logsIn := func(when string) {
			before := logins.Load()
			d.createAndRead(when)
			if logins.Load() == before {
				t.Errorf("the client did not log in %s", when)
			}
		}
		logsIn("at first")
		refusesNext.Store(true)
		logsIn("after a refusal")
		time.Sleep(life)
		logsIn("after the expiry")
	})
}

func TestOnlyANodeGetsTheToken(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		report := func(http.ResponseWriter, *http.Request, http.Handler) {
			t.Error("the holder of a broker's certificate got a request")
		}
		broker := nodes.Layout().Broker() // Its ca.crt accepts it, as an authority from before 0.7 does.
		d := l.start(t, addresses(startProxyAs(t, broker, report)), "DSV_CA="+broker+"/ca.crt")
		d.send(request{Op: "create", Key: "K", Value: "v"})
		if got := d.receive(); got.Error != "unavailable" || !strings.Contains(got.Detail, "broker") {
			t.Errorf("the client answered %+v, want a refusal of the broker's certificate", got)
		}
	})
}
