package dev_test

import (
	"bytes"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

// BenchmarkLogin measures logins, and reads with their tokens, over HTTPS with five nodes and 16 callers in one process.
func BenchmarkLogin(b *testing.B) {
	layout := setup.Layout{Dir: b.TempDir()}
	c := crypt.Must(dev.Start(b.Context(), dev.Options{Dir: layout.Dir}))
	defer func() { _ = c.Close() }()
	as := func(token dsv.Secret) *client.Client {
		cl := crypt.Must(client.New(client.Config{Endpoints: c.Endpoints()[:1], CAFile: layout.CACert(), Token: token, Once: true}))
		b.Cleanup(func() { cl.Close() })
		return cl
	}
	static := as(token(b, c))
	keys := []*issuer.Key{issuer.NewKey("RS256"), issuer.NewKey("ES256")}
	provider := issuer.Start(b)
	provider.SetKeys(keys...)
	trust(b, static, layout, provider)
	request := func(key *issuer.Key) dsv.LoginRequest {
		return dsv.LoginRequest{JWT: dsv.SecretOf([]byte(key.Sign(issuer.Claims{"iss": provider.URL, "aud": "dsv", "sub": benchSubject})))}
	}
	pass := as(crypt.Must(static.Login(b.Context(), request(keys[0]))).Token)

	for _, key := range keys {
		b.Run(key.Algorithm, func(b *testing.B) {
			q := request(key)
			var spent cost
			spent.add(b, b.N, func() error {
				_, err := static.Login(b.Context(), q)
				return err
			})
			b.ReportMetric(float64(b.N)/spent.wall.Seconds(), "logins/s")
			b.ReportMetric(1000*spent.cpu.Seconds()/float64(b.N), "cpu-ms/login")
		})
	}

	path := crypt.Must(dsv.ParsePath("bench", "K"))
	crypt.Must(static.Create(b.Context(), path, dsv.SecretOf(make([]byte, 256)), nil))
	b.Run("read", func(b *testing.B) {
		const batch = 500 // The two tokens take turns, so that other load on the machine hits both alike.
		var spent [2]cost
		for done := 0; done < b.N; done += batch {
			for i, cl := range []*client.Client{static, pass} {
				spent[i].add(b, min(batch, b.N-done), func() error {
					_, err := cl.Get(b.Context(), path, nil)
					return err
				})
			}
		}
		b.ReportMetric(spent[0].wall.Seconds()/spent[1].wall.Seconds(), "of-static-rate")
		b.ReportMetric(spent[0].cpu.Seconds()/spent[1].cpu.Seconds(), "of-static-rate-by-cpu")
	})
}

const benchSubject = "repo:acme/shop:ref:refs/heads/main"

// trust lets benchSubject of an issuer read everything.
func trust(b *testing.B, cl *client.Client, layout setup.Layout, provider *issuer.Issuer) {
	admin := crypt.Must(auth.ParseToken(bytes.TrimSpace(crypt.Must(os.ReadFile(layout.AdminToken())))))
	scope := crypt.Must(cl.SettingScope(b.Context()))
	item := dsv.PolicyItem{Name: "bench"}
	for _, s := range []*auth.Setting{
		crypt.Must(auth.RoleSetting(dsv.Role{PolicyItem: item, Rules: []dsv.Rule{{Verbs: []string{"read"}}}})),
		crypt.Must(auth.IssuerSetting(dsv.Issuer{
			PolicyItem: item, Kind: dsv.IssuerJWT, Issuer: provider.URL, JWKSURL: provider.URL + issuer.KeysPath, CA: provider.CA,
		})),
		crypt.Must(auth.BindingSetting(dsv.Binding{
			PolicyItem: item, Issuer: item.Name, Role: item.Name, Audiences: []string{"dsv"}, Claims: map[string][]string{"sub": {benchSubject}},
		})),
	} {
		admin.Sign(auth.SigningScope(s, scope), s)
		crypt.Must(cl.PutSetting(b.Context(), auth.ToAPISetting(s)))
	}
}

// cost is the time that some operations took, and the processor time of the whole process meanwhile.
type cost struct{ wall, cpu time.Duration }

func (c *cost) add(b *testing.B, count int, operation func() error) {
	const callers = 16
	var begun atomic.Int64
	start, cpu := time.Now(), processorTime()
	lists.Parallel(make([]struct{}, callers), func(int, struct{}) {
		for begun.Add(1) <= int64(count) {
			if err := operation(); err != nil {
				b.Error(err)
				return
			}
		}
	})
	c.wall += time.Since(start)
	c.cpu += processorTime() - cpu
}

func processorTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage)
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
