package sim

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/access/control"
	"github.com/dsvault/dsv/internal/ctl/leaks"
	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/tests/kit/core"
)

const clockJump = 200 * 24 * time.Hour

// httpClient reaches the nodes' API.
func (w *world) httpClient() *http.Client {
	ca, err := os.ReadFile(w.lay.CACert())
	w.must(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &http.Client{Transport: &http.Transport{
		DialContext: w.net.DialFrom("client"), TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true,
	}}
}

// apiClient returns a client of the first node with the cluster's first token. The caller closes it.
func (w *world) apiClient() *client.Client {
	c, err := client.New(client.Config{Endpoints: []string{host(0) + ":8400"}, Token: w.token, HTTPClient: w.httpClient()})
	w.must(err)
	return c
}

// issue returns a new token, and the setting that creates it.
func (w *world) issue(r auth.TokenRequest) (auth.Token, *metapb.Setting) {
	token := auth.NewToken()
	s, err := auth.Issue(token, r)
	w.must(err)
	return token, s
}

func reader(name string, life time.Duration) auth.TokenRequest {
	return auth.TokenRequest{Name: name, Prefixes: []string{""}, Verbs: []string{"read"}, TTL: life}
}

func (w *world) wantClockRefusal(what string, err error) {
	w.t.Helper()
	if dsv.CodeOf(err) != dsv.CodeLogClockAhead || !strings.Contains(err.Error(), "clock-skew.md") {
		w.t.Errorf("%s: %v", what, err)
	}
}

// clockFinding returns the finding of the first node that the log is ahead, if it has one.
func (w *world) clockFinding(c *client.Client) (dsv.Finding, bool) {
	status, err := c.Status(w.t.Context())
	w.must(err)
	i := slices.IndexFunc(status.Findings, func(f dsv.Finding) bool { return f.ID == "log-clock-ahead" })
	if i < 0 {
		return dsv.Finding{}, false
	}
	return status.Findings[i], true
}

func (w *world) wantValueAt(c *client.Client, p dsv.Path, at time.Time, want string) {
	w.t.Helper()
	if f, err := c.Get(w.t.Context(), p, &dsv.ReadOptions{At: at}); err != nil || string(f.Value.Reveal()) != want {
		w.t.Errorf("%s at %v is %q, want %q: %v", p, at, f.Value.Reveal(), want, err)
	}
}

func text(s string) dsv.Secret { return dsv.SecretOf([]byte(s)) }

// While the log is ahead, what would be wrong is refused through each API, and the rest goes on.
func TestAClockJumpRefusesWhatWouldBeWrong(t *testing.T) {
	withTLS(t, func(w *world) {
		ctx, c := w.t.Context(), w.apiClient()
		defer c.Close()
		w.protect("safe")
		endToEnd := w.endToEndClient(c)
		defer endToEnd.Close()
		key, soon, gone := core.Path("app", "K"), core.Path("app", "SOON"), core.Path("app", "GONE")
		_, err := c.Put(ctx, soon, text("live"), &client.WriteOptions{TTL: time.Hour})
		w.must(err)
		_, err = c.SetLimits(ctx, core.Path("secret/short", "K").NS, dsv.LimitsChange{TTLSeconds: new(int64(60))}, nil)
		w.must(err)
		w.put(0, gone, "v")
		victim, setting := w.issue(reader("victim", 0))
		w.must(w.administerAsOperator(c, setting))
		admin, setting := w.issue(auth.TokenRequest{Name: "admin", Prefixes: []string{""}, Verbs: []string{"admin"}, TTL: time.Hour})
		w.must(w.administerAsOperator(c, setting))
		time.Sleep(2 * time.Second)

		w.broker.AdvanceClock(clockJump) // No record has shown it yet.
		_, err = c.Put(ctx, key, text("v"), &client.WriteOptions{TTL: 10 * time.Second})
		w.wantClockRefusal("a time to live", err)
		_, setting = w.issue(reader("short", time.Hour))
		w.wantClockRefusal("a token with a life", w.administerAsOperator(c, setting))
		_, err = c.Create(ctx, soon, text("other"), nil)
		w.wantClockRefusal("a create of a live secret", err)
		_, err = endToEnd.Put(ctx, core.Path("safe", "K"), text("v"), &client.WriteOptions{TTL: time.Minute})
		w.wantClockRefusal("a time to live, end to end", err)
		if answer := w.putThroughVault("secret/data/short/K"); !strings.Contains(answer, "400") || !strings.Contains(answer, "clock-skew.md") {
			w.t.Errorf("a write of Vault's API under a limit: %s", answer)
		}

		w.put(0, key, "v")
		_, err = endToEnd.Put(ctx, core.Path("safe", "K"), text("v"), nil)
		w.must(err)
		_, err = c.Delete(ctx, gone, nil)
		w.must(err)
		time.Sleep(time.Second)
		now := time.Now()
		w.wantValueAt(c, key, time.Time{}, "v")
		w.wantValueAt(c, soon, now, "live")
		_, err = c.Get(ctx, key, &dsv.ReadOptions{At: now})
		w.wantClockRefusal("a read at an instant", err)
		_, err = endToEnd.Get(ctx, core.Path("safe", "K"), &dsv.ReadOptions{At: now})
		w.wantClockRefusal("a read at an instant, end to end", err)
		_, err = c.PlanRollback(ctx, key.NS, dsv.RollbackOptions{At: now})
		w.wantClockRefusal("a rollback", err)
		_, err = c.NamespaceHistory(ctx, key.NS, &dsv.HistoryOptions{Since: now})
		w.wantClockRefusal("the changes since a time", err)
		w.checkCommandsWhileAhead(c, key)

		revocation := auth.Revocation(victim.ID)
		admin.Sign(w.nodes[0].replica().Member.ClusterID, revocation)
		_, err = c.PutSetting(ctx, auth.ToAPISetting(revocation))
		w.wantClockRefusal("a revocation by an admin token that seems expired", err)
		w.administer(auth.Revocation(victim.ID))
		if n := w.takes(victim.Text()); n > 0 {
			w.t.Errorf("%d nodes take the revoked token", n)
		}
		if f, _ := w.clockFinding(c); !strings.Contains(f.Next, "dsvctl log rebuild --close") {
			w.t.Errorf("status advises %q", f.Next)
		}

		w.broker.AdvanceClock(-clockJump)
		time.Sleep(2 * time.Second)
		w.must(w.administerAsOperator(c, setting)) // Tokens need only the broker's clock.
	})
}

// A broker that is behind would date versions, expiries and logouts in the past.
func TestABrokerThatIsBehindDatesNothing(t *testing.T) {
	withTLS(t, func(w *world) {
		ctx, c := w.t.Context(), w.apiClient()
		defer c.Close()
		w.protect("safe")
		endToEnd := w.endToEndClient(c)
		defer endToEnd.Close()
		key, leaked := core.Path("app", "K"), core.Path("app", "LEAKED")
		w.put(0, key, "good")
		w.put(0, leaked, "v")
		time.Sleep(2 * time.Minute)
		w.broker.AdvanceClock(-time.Hour)
		before := time.Now().Add(-time.Second)

		_, short := w.issue(reader("short", time.Hour))
		logout, err := auth.LogoutSetting(auth.LogoutTarget{Issuer: "ci", Name: "bob"}, 0)
		w.must(err)
		errs := map[string]error{"a token with a life": w.administerAsOperator(c, short), "a logout": w.administerAsOperator(c, logout)}
		_, errs["a write"] = c.Put(ctx, key, text("oops"), nil)
		_, errs["a write, end to end"] = endToEnd.Put(ctx, core.Path("safe", "K"), text("v"), &client.WriteOptions{TTL: time.Minute})
		for what, err := range errs {
			if dsv.CodeOf(err) != dsv.CodeLogUnavailable || !strings.Contains(err.Error(), "clock is behind") {
				w.t.Errorf("%s: %v", what, err)
			}
		}
		if w.nodes[0].replica().Partitions.Tokens().Policy().LogoutOf("ci", "bob") == nil {
			w.t.Error("the logout has not ended the logins")
		}
		_, err = c.Delete(ctx, leaked, nil)
		w.must(err)
		status, err := c.Status(ctx)
		if err != nil || !slices.ContainsFunc(status.Findings, func(f dsv.Finding) bool { return f.ID == "clock-skew" }) {
			w.t.Errorf("status has %+v: %v", status.Findings, err)
		}

		w.broker.CorrectClock()
		w.put(0, key, "new")
		w.wantValueAt(c, key, before, "good")
		w.must(w.administerAsOperator(c, short))
	})
}

// checkCommandsWhileAhead tries the commands that judge dates themselves. p was written during the jump.
func (w *world) checkCommandsWhileAhead(c *client.Client, p dsv.Path) {
	ctx := w.t.Context()
	_, session, _ := w.session(0)
	undeletion := transfer.Undeletion{Undo: transfer.Undo{Client: c}, Rights: session.Caller, Namespace: p.NS, Since: time.Now()}
	w.wantClockRefusal("an undelete since a time", undeletion.Plan(ctx))

	report, err := rotate.Run(ctx, c, []rotate.Entry{{Secret: p, Every: time.Hour, Timeout: time.Minute}}, rotate.Options{Check: true})
	if err != nil || !strings.Contains(report.Secrets[0].Error, "clock-skew.md") {
		w.t.Errorf("a check of the rotation: %+v, %v", report, err)
	}
	history, err := c.History(ctx, p, nil)
	w.must(err)
	if v := history.Versions[0]; !leaks.WrittenBefore(time.Now()).Covers(v) || leaks.WrittenBefore(time.Now().Add(-time.Hour)).Covers(v) {
		w.t.Errorf("--written-before misjudges %+v", v)
	}
}

func (w *world) endToEndClient(gateway *client.Client) *client.Client {
	token, setting := w.issue(auth.TokenRequest{Name: "direct", Prefixes: []string{""}, Verbs: auth.AllVerbs.Names(), EndToEnd: true})
	w.must(w.administerAsOperator(gateway, setting))
	var configs []*metapb.Config
	w.must(w.nodes[0].replica().Database.View(func(tx store.Txn) (err error) {
		configs, err = control.Configs(tx)
		return err
	}))
	c, err := client.New(client.Config{
		Endpoints:   []string{host(0) + ":8400"},
		Token:       token.EndToEndText(),
		Fingerprint: meta.Fingerprints(configs)[len(configs)-1],
		Connect:     e2e.Transport{Dial: w.net.DialFrom("client")}.Connect,
	})
	w.must(err)
	return c
}

func (w *world) administerAsOperator(c *client.Client, s *metapb.Setting) error {
	key, err := setup.OperatorKey(w.lay.OperatorKey(1))
	w.must(err)
	auth.SignAs(auth.Operator, key, auth.SigningScope(s, w.nodes[0].replica().Partitions.Config().Scope()), s)
	_, err = c.PutSetting(w.t.Context(), auth.ToAPISetting(s))
	return err
}

// putThroughVault returns the status and the body of the answer.
func (w *world) putThroughVault(path string) string {
	request, err := http.NewRequest("POST", "https://"+host(0)+":8400/v1/"+path, strings.NewReader(`{"data": {"a": "b"}}`))
	w.must(err)
	request.Header.Set("X-Vault-Token", string(w.token.Reveal()))
	response, err := w.httpClient().Do(request)
	w.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	w.must(err)
	return response.Status + " " + string(body)
}

// jumped is what a cluster was given while its broker's clock was ahead.
type jumped struct {
	key            dsv.Path  // has had the values good and oops
	at             time.Time // at which key was good
	short          dsv.Path  // was to expire after 5 s
	brief, revoked auth.Token
}

// writeDuringAJump leaves the broker's clock ahead. The first records of a jump pass every check, and so does what a
// node of an earlier release appends.
func (w *world) writeDuringAJump(c *client.Client) jumped {
	j := jumped{key: core.Path("app", "K"), short: core.Path("short", "K")}
	var revoked, brief *metapb.Setting
	j.revoked, revoked = w.issue(reader("revoked", 0))
	j.brief, brief = w.issue(reader("brief", 10*time.Minute))
	logout, err := auth.LogoutSetting(auth.LogoutTarget{Issuer: "ci", Name: "bob"}, 0)
	w.must(err)
	w.put(0, j.short, "before")
	w.administer(revoked)

	w.broker.AdvanceClock(clockJump)
	_, err = c.Put(w.t.Context(), j.short, text("v"), &client.WriteOptions{TTL: 5 * time.Second})
	w.must(err)
	w.administer(brief)
	w.administer(auth.Revocation(j.revoked.ID))
	w.must(w.administerAsOperator(c, logout))
	w.put(0, j.key, "good")
	time.Sleep(2 * time.Second)
	j.at = time.Now()
	time.Sleep(8 * time.Second)
	w.put(0, j.key, "oops")
	return j
}

// checkCured checks the secrets and the logout after the time was set back.
func (w *world) checkCured(c *client.Client, j jumped, said string) {
	w.t.Helper()
	ctx := w.t.Context()
	for _, want := range []string{"is set back", "short:K has expired", "the logout of"} {
		if !strings.Contains(said, want) {
			w.t.Errorf("the command does not say %q:\n%s", want, said)
		}
	}
	if f, found := w.clockFinding(c); found {
		w.t.Errorf("status still says: %s", f.Text)
	}
	if _, err := c.Get(ctx, j.short, nil); dsv.CodeOf(err) != dsv.CodeExpired {
		w.t.Errorf("the secret of 5 s: %v", err)
	}
	w.wantValueAt(c, j.key, j.at, "good")
	w.wantValueAt(c, j.key, time.Now(), "oops")
	plan, err := c.PlanRollback(ctx, j.key.NS, dsv.RollbackOptions{At: j.at})
	if err != nil || len(plan.Steps) != 1 || plan.Steps[0].Action == dsv.StepDelete || plan.Steps[0].Version != 1 {
		w.t.Errorf("the rollback is %+v: %v", plan, err)
	}
	written, err := c.Put(ctx, j.short, text("new"), &client.WriteOptions{TTL: 10 * time.Second})
	if left := time.Until(written.Expires.Time); err != nil || left <= 0 || left > 10*time.Second {
		w.t.Errorf("a secret of 10 s expires in %v: %v", left, err)
	}
	if n := w.takes(j.revoked.Text()); n > 0 {
		w.t.Errorf("%d nodes take the revoked token", n)
	}
	w.eventually(time.Minute, func() error {
		for p := range dsv.Partition(w.partitions) {
			if err := w.samePartition(p); err != nil {
				return err
			}
		}
		return nil
	})
}

// The rebuild refuses while the clock is wrong. Then one run is interrupted, a node misses the next, and another loses its disk.
func TestARebuildSetsTheTimeBack(t *testing.T) {
	withPartitions(t, 2, func(w *world) {
		c := w.apiClient()
		defer c.Close()
		j := w.writeDuringAJump(c)
		w.wantClockRefusal("a rebuild on a wrong clock", w.rebuildLog(io.Discard, rebuild.Options{Close: true}))
		w.put(0, core.Path("other", "K"), "the log is open")

		w.broker.AdvanceClock(-clockJump)
		w.interruptRebuild("writing into the new topics")
		w.stopNode(4)
		var said strings.Builder
		w.must(w.rebuildLog(&said, rebuild.Options{Close: true, Newest: true}))
		w.start(4)
		w.restartFor(15 * time.Second)
		w.crash(3, true)
		w.start(3)
		w.restartFor(30 * time.Second)
		w.checkCured(c, j, said.String())

		found, err := c.FindTokens(w.t.Context(), "expires<"+dsv.Time{Time: time.Now().Add(10 * time.Minute)}.String())
		isBrief := func(t dsv.Token) bool { return t.ID == j.brief.ID }
		if err != nil || !slices.ContainsFunc(found, isBrief) || !strings.Contains(said.String(), j.brief.ID) {
			w.t.Errorf("the token of 10 minutes is not among %v (%v), or not named in:\n%s", found, err, &said)
		}
		if n := w.takes(j.brief.Text()); n != len(w.nodes) {
			w.t.Errorf("only %d nodes take the token of 10 minutes", n)
		}
	})
}

// interruptRebuild stops dsvctl log rebuild --close when it says something.
func (w *world) interruptRebuild(at string) {
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	tool, key := w.openTool(&trigger{on: at, f: stop})
	defer tool.Close()
	if err := rebuild.Run(ctx, tool, key, rebuild.Options{Close: true}); err == nil || ctx.Err() == nil {
		w.t.Fatalf("the rebuild was not interrupted: %v", err)
	}
}

func TestARestoreSetsTheTimeBack(t *testing.T) {
	withTLS(t, func(w *world) {
		before := w.apiClient()
		j := w.writeDuringAJump(before)
		before.Close()
		time.Sleep(5 * time.Second)
		w.restore(w.backUpAll(), func(*slot) {})
		var said strings.Builder
		w.must(w.rebuildLog(&said, rebuild.Options{}))
		w.restartFor(15 * time.Second)

		token, err := os.ReadFile(w.lay.Token())
		w.must(err)
		w.token = text(strings.TrimSpace(string(token)))
		c := w.apiClient()
		defer c.Close()
		w.checkCured(c, j, said.String())
	})
}

// Writes wait for the rebuild of a lost log, so a wrong clock does not stop it. One that is behind changes no date.
func TestALostLogIsRebuiltOnAWrongClock(t *testing.T) {
	for _, by := range []time.Duration{time.Hour, -time.Hour} {
		withTLS(t, func(w *world) {
			c := w.apiClient()
			defer c.Close()
			written, err := c.Put(w.t.Context(), simPath("K1"), text("v"), nil)
			w.must(err)
			w.deleteFirstLog()
			w.broker.AdvanceClock(by)
			var said strings.Builder
			w.must(w.rebuildLog(&said, rebuild.Options{}))
			w.restartFor(10 * time.Second)
			if warns := strings.Contains(said.String(), "clock-skew.md"); warns != (by > 0) || strings.Contains(said.String(), "is set back") {
				w.t.Errorf("with a clock that is %v ahead, it says:\n%s", by, &said)
			}
			if f, err := c.Get(w.t.Context(), simPath("K1"), nil); err != nil || !f.ValidFrom.Equal(written.ValidFrom.Time) {
				w.t.Errorf("the version of %v is of %v: %v", written.ValidFrom, f.ValidFrom, err)
			}
		})
	}
}

// No record has shown the jump yet, and the write itself names no expiry.
func TestTheFirstWriteAfterAClockJumpIsRefused(t *testing.T) {
	for _, deleted := range []bool{false, true} {
		withTLS(t, func(w *world) {
			ctx, c, path := w.t.Context(), w.apiClient(), core.Path("app", "K")
			defer c.Close()
			_, err := c.Put(ctx, path, text("live"), &client.WriteOptions{TTL: 24 * time.Hour})
			w.must(err)
			if deleted {
				_, err = c.Delete(ctx, path, nil)
				w.must(err)
			}
			time.Sleep(20 * time.Second)
			w.broker.AdvanceClock(clockJump)
			if deleted {
				_, err = c.Undelete(ctx, path, nil)
			} else {
				_, err = c.Create(ctx, path, text("other"), nil)
			}
			w.wantClockRefusal("the first write", err)
		})
	}
}

// The jump lands on a whole second, so a date lies a whole number of seconds after the start of its version.
func TestTheCureKeepsADateAndNamesDeletes(t *testing.T) {
	withTLS(t, func(w *world) {
		ctx, c := w.t.Context(), w.apiClient()
		defer c.Close()
		dated, leaked := core.Path("app", "DATED"), core.Path("app", "LEAKED")
		w.put(0, leaked, "v")
		w.put(0, core.Path("app", "REPLACED"), "v")
		time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second)))
		w.broker.AdvanceClock(clockJump)
		w.put(0, core.Path("app", "REPLACED"), "w")
		w.broker.CorrectClock()
		end := time.Now().Truncate(time.Hour).Add(clockJump + 24*time.Hour)
		_, err := c.Put(ctx, dated, text("v"), &client.WriteOptions{Expires: end})
		w.must(err)
		_, err = c.Delete(ctx, leaked, nil)
		w.must(err)

		said := w.cure()
		if !strings.Contains(said, "WARNING: app:LEAKED was deleted at") || strings.Contains(said, "REPLACED") {
			t.Errorf("the cure says:\n%s", said)
		}
		if f, err := c.Get(ctx, dated, nil); err != nil || !f.Expires.Equal(end) {
			t.Errorf("the expiry %v has become %v: %v", end, f.Expires, err)
		}
	})
}

// cure rebuilds the log as the runbook says, and returns what the command has printed.
func (w *world) cure() string {
	var said strings.Builder
	w.must(w.rebuildLog(&said, rebuild.Options{Close: true}))
	w.restartFor(10 * time.Second)
	return said.String()
}
