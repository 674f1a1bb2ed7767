package client

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv"
)

const someJWT = "e30.e30.c2ln"

// fakeIssuer gives tokens that are named by the number of the login, and last an hour.
type fakeIssuer struct {
	logins       atomic.Int32
	refuse, hang bool
}

func (g *fakeIssuer) source() *loginSource {
	return newLoginSource(AutoLogin{JWT: JWTText(someJWT)}, func(ctx context.Context, _ dsv.LoginRequest) (dsv.Login, error) {
		n := g.logins.Add(1)
		time.Sleep(10 * time.Millisecond)
		if g.hang {
			<-ctx.Done()
			return dsv.Login{}, ctx.Err()
		}
		if g.refuse {
			return dsv.Login{}, dsv.LoginRefused(dsv.Fault{Detail: "no"})
		}
		return dsv.Login{Token: dsv.SecretOf(fmt.Append(nil, n)), TTL: 3600}, nil
	})
}

// wantToken has so many calls ask at once. Each must get a token, or an error with a code, with time to spare.
func wantToken(t *testing.T, s *loginSource, calls int, want string) {
	t.Helper()
	var all sync.WaitGroup
	for range calls {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), DefaultTimeout)
			defer cancel()
			if token, err := s.get(ctx); token+string(dsv.CodeOf(err)) != want || ctx.Err() != nil {
				t.Errorf("got %q, %v, want %q; context: %v", token, err, want, ctx.Err())
			}
		})
	}
	all.Wait()
}

func TestLoginIsSharedAndRenewedInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := new(fakeIssuer).source()
		wantToken(t, s, 50, "1")
		for n := 1; n < 100; n++ {
			time.Sleep(39 * time.Minute)
			wantToken(t, s, 1, fmt.Sprint(n))
			time.Sleep(2 * time.Minute)
			wantToken(t, s, 1, fmt.Sprint(n+1))
		}
		for range 2 {
			if token, err := s.replace(t.Context(), "100"); token != "101" {
				t.Errorf("after a refusal: %q, %v", token, err)
			}
		}
	})
}

func TestTokenOutlastsFailedRenewals(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := new(fakeIssuer)
		s := g.source()
		wantToken(t, s, 1, "1")
		time.Sleep(50 * time.Minute)
		g.hang = true
		wantToken(t, s, 50, "1")
		wantToken(t, s, 50, "1")

		time.Sleep(time.Hour)
		g.hang, g.refuse = false, true
		wantToken(t, s, 50, string(dsv.CodeLoginRefused))
		g.refuse = false
		time.Sleep(loginRetryInterval)
		wantToken(t, s, 50, "4") // Each of the two failures has cost one login.
	})
}

func TestOnlyAJWTIsSent(t *testing.T) {
	for _, text := range []string{"", testToken("a"), "-----BEGIN PRIVATE KEY-----", someJWT + ".a.b"} {
		if _, err := JWTText(text).Fetch(t.Context()); dsv.CodeOf(err) != CodeNoJWT {
			t.Errorf("%q: %v", text, err)
		}
	}
	if jwt, err := JWTText("\ufeff" + someJWT + "\r\n").Fetch(t.Context()); string(jwt.Reveal()) != someJWT {
		t.Errorf("as an editor saves it: %v", err)
	}
}

func TestFromEnvLogsInOnlyWithoutAToken(t *testing.T) {
	for name, value := range map[string]string{"DSV_ADDR": "n1:1", "DSV_JWT": someJWT, "DSV_BINDING": "a/b", "DSV_TOKEN_FILE": "", "DSV_CA": ""} {
		t.Setenv(name, value)
	}
	for _, token := range []string{"", testToken("a")} {
		t.Setenv("DSV_TOKEN", token)
		c, err := FromEnv()
		if err != nil {
			t.Fatal(err)
		}
		if s, logsIn := c.token.(*loginSource); logsIn != (token == "") || logsIn && s.cfg.Binding != "a/b" {
			t.Errorf("with the token %q: %+v", token, c.token)
		}
	}
}
