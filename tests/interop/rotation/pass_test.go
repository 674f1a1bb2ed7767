package rotation

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// accounts is a target in memory, with a conditional change.
type accounts struct {
	mu        sync.Mutex
	passwords map[string]string
	refusal   func(target.Change) error // if set, it takes the place of a change
}

func (a *accounts) Users() []string { return []string{"a", "b"} }

func (a *accounts) Set(_ context.Context, c target.Change) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case a.refusal != nil:
		return a.refusal(c)
	case a.passwords[c.To.Username] != c.Old:
		return target.ErrRefused
	}
	a.passwords[c.To.Username] = c.To.Password
	return nil
}

func (a *accounts) Test(_ context.Context, c target.Credential) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.passwords[c.Username] != c.Password {
		return target.ErrRefused
	}
	return nil
}

// worker makes passes over one entry in this process. That entry can have times that no file may give.
type worker struct {
	*site
	*accounts
	entry rotate.Entry
	api   *client.Client
}

// newWorker returns one whose secret has version 1.
func newWorker(s *site) *worker {
	w := workerOn(s)
	w.init(rotate.InitOptions{}, rotate.Rotated, "")
	return w
}

func workerOn(s *site) *worker {
	w := &worker{site: s, accounts: &accounts{passwords: map[string]string{}}, api: s.clientOf(s.token)}
	w.entry = rotate.Entry{
		Secret: s.secret, Record: s.record, Target: w.accounts,
		Every: time.Hour, Wait: time.Hour, Grace: time.Hour, Timeout: waitTimeout, PasswordFormat: rotate.PasswordFormat{Length: 32},
	}
	return w
}

// useRandom turns to another secret, which is a random value.
func (w *worker) useRandom() {
	w.secret = w.path(w.ns, "RANDOM")
	w.entry.Secret = w.secret
	w.entry.Record = dsv.Path{}
	w.entry.Target = nil
}

var (
	scheduled = rotate.Options{}
	forced    = rotate.Options{Now: true}
	dryRun    = rotate.Options{DryRun: true}
	check     = rotate.Options{Check: true}
)

// pass checks the state, and that the words are in the result.
func (w *worker) pass(o rotate.Options, state, words string) rotate.Result {
	w.t.Helper()
	report, err := rotate.Run(w.ctx, w.api, []rotate.Entry{w.entry}, o)
	return w.expect(report, err, state, words)
}

func (w *worker) init(o rotate.InitOptions, state, words string) rotate.Result {
	w.t.Helper()
	report, err := rotate.Init(w.ctx, w.api, []rotate.Entry{w.entry}, o)
	return w.expect(report, err, state, words)
}

func (w *worker) expect(report rotate.Report, err error, state, words string) rotate.Result {
	w.t.Helper()
	w.must(err)
	r := report.Secrets[0]
	said := fmt.Sprint(r.Error, r.Warnings, report.Warnings)
	if r.State != state || !strings.Contains(said, words) || words == "" && said != "[] []" {
		w.t.Fatalf("got %+v, want %s and %q", report, state, words)
	}
	return r
}

func (w *worker) wantVersion(want uint64) {
	w.t.Helper()
	if got := w.head().Version; got != want {
		w.t.Fatalf("the secret has version %d, want %d", got, want)
	}
}

// together runs passes that have all read the same state before the first one writes.
func (w *worker) together(count int) {
	w.t.Helper()
	var arrived sync.WaitGroup
	arrived.Add(count)
	clients := make([]*client.Client, count)
	for i := range clients {
		arrive := sync.OnceFunc(func() {
			arrived.Done()
			arrived.Wait()
		})
		clients[i] = w.through(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
			if r.Method == http.MethodPut {
				arrive()
			}
			node.ServeHTTP(out, r)
		})
	}
	reports := make([]rotate.Report, count)
	errs := make([]error, count)
	lists.Parallel(clients, func(i int, c *client.Client) {
		reports[i], errs[i] = rotate.Run(w.ctx, c, []rotate.Entry{w.entry}, forced)
	})
	for i := range reports {
		w.expect(reports[i], errs[i], rotate.Rotated, "")
	}
}

func (w *worker) through(serve func(http.ResponseWriter, *http.Request, http.Handler)) *client.Client {
	server, ca := w.proxy(0, serve)
	return w.connect(client.Config{Token: w.token, CAFile: ca, Endpoints: []string{server.URL}, Timeout: waitTimeout, AttemptTimeout: waitTimeout})
}

func TestRacingWorkersRotateOnce(t *testing.T) {
	w := newWorker(newSite(t))
	w.together(6)
	w.wantVersion(2)
	w.must(errors.Join(w.Test(w.ctx, w.credential(1)), w.Test(w.ctx, w.credential(2))))

	w.useRandom()
	w.together(3)
	w.together(3)
	w.wantVersion(2)
}

// After a purge, as after a restore, another value can have the number that a worker has read.
func TestALateWorkerIsNotMisledByAReusedNumber(t *testing.T) {
	w := workerOn(newSite(t))
	w.useRandom()
	w.pass(forced, rotate.Rotated, "")
	w.api = w.through(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
		if r.Method == http.MethodPut {
			w.ok(w.owner.Purge(w.ctx, w.secret, nil))
			w.put(w.secret, "another value")
		}
		node.ServeHTTP(out, r)
	})
	w.pass(forced, rotate.Failed, "changed or replaced it meanwhile")
	w.wantVersion(1)
}

func TestTheScheduleAndTheDueDate(t *testing.T) {
	w := newWorker(newSite(t))
	published := w.head().ValidFrom.Time
	wantDue := func(after time.Duration) {
		t.Helper()
		if found := w.head(); found.Due.Sub(published.Add(after)).Abs() > time.Minute {
			t.Errorf("it is due at %v, want %v after %v", found.Due, after, published)
		}
	}
	wantDue(3 * time.Hour)
	names, err := w.owner.List(w.ctx, w.secret.NS, &dsv.ListOptions{ExpiresBy: published.Add(4 * time.Hour)})
	if err != nil || len(names.Names) != 1 || names.Names[0].Labels.Get(dsv.RenewedByLabel) == "" {
		t.Errorf("the list of what is due: %+v, %v", names, err)
	}

	c := w.credential(0)
	w.put(w.secret, fmt.Sprintf(`{"host":"<db>","port":10000000000000000001,"username":%q,"password":%q}`, c.Username, c.Password))
	w.entry.Every = 48 * time.Hour
	if r := w.pass(scheduled, rotate.Current, ""); !r.Next.Equal(published.Add(48 * time.Hour)) {
		t.Errorf("after an edit of other fields, the next rotation is at %v, want two days after %v", r.Next, published)
	}
	wantDue(50 * time.Hour)

	w.entry.Every = time.Nanosecond
	before := maps.Clone(w.passwords)
	w.pass(check, rotate.Due, "")
	w.pass(dryRun, rotate.Due, "")
	w.pass(rotate.Options{DryRun: true, Now: true}, rotate.Due, "")
	w.entry.Wait, w.entry.Grace = 0, 0
	w.pass(check, rotate.Overdue, "should have rotated")
	wantDue(50 * time.Hour)
	if record, err := w.owner.Head(w.ctx, w.record, nil); err != nil || record.Version != 1 || !maps.Equal(before, w.passwords) {
		t.Errorf("a dry run or a check has changed something: %+v, %v", record, err)
	}

	w.pass(scheduled, rotate.Rotated, "")
	found, err := w.owner.Get(w.ctx, w.secret, nil)
	w.must(err)
	want := fmt.Sprintf(`{"host":"<db>","password":%q,"port":10000000000000000001,"username":"b"}`, w.passwords["b"])
	if string(found.Value.Reveal()) != want || !found.JSON {
		t.Errorf("got %s, want %s as JSON", found.Value.Reveal(), want)
	}
}

func TestItWaitsForWhoMayBreak(t *testing.T) {
	for _, kind := range []string{"two users", "random"} {
		t.Run(kind, func(t *testing.T) {
			w := newWorker(newSite(t))
			if kind == "random" {
				w.useRandom()
				w.pass(scheduled, rotate.Rotated, "")
			}
			w.entry.Every = time.Nanosecond
			slow := w.clientOf(w.issue("slow", []string{"read"}, w.ns))
			quick := w.clientOf(w.issue("quick", []string{"read"}, w.ns))
			wantSlow := func(r rotate.Result, version uint64) {
				t.Helper()
				if len(r.Readers) != 1 || r.Readers[0].CallerName != "slow" || r.Readers[0].Version != version {
					t.Fatalf("got the readers %+v, want slow with version %d", r.Readers, version)
				}
			}
			w.ok(slow.Get(w.ctx, w.secret, nil))
			w.ok(quick.Get(w.ctx, w.secret, nil))
			w.pass(scheduled, rotate.Rotated, "")
			// The first worker has read version 1 and no later one, and must not count.
			w.api = w.clientOf(w.issue("second", workerVerbs, w.ns, "rotation/"+w.ns))
			w.ok(quick.Get(w.ctx, w.secret, nil))
			wantSlow(w.pass(scheduled, rotate.Waiting, ""), 1)
			w.pass(check, rotate.Due, "")
			w.wantVersion(2)

			w.ok(slow.Get(w.ctx, w.secret, nil))
			w.pass(scheduled, rotate.Rotated, "")
			w.ok(quick.Get(w.ctx, w.secret, nil))
			wantSlow(w.pass(forced, rotate.Rotated, ""), 2)

			// Its password has ended, so there is no point in waiting for it again.
			w.ok(quick.Get(w.ctx, w.secret, nil))
			w.pass(scheduled, rotate.Rotated, "")

			w.ok(slow.Get(w.ctx, w.secret, &dsv.ReadOptions{Version: 4}))
			w.ok(quick.Get(w.ctx, w.secret, nil))
			w.entry.Wait = time.Nanosecond
			wantSlow(w.pass(scheduled, rotate.Overdue, "may be in use"), 4)
			w.wantVersion(5)
			w.entry.Except = []string{"slow"}
			w.pass(scheduled, rotate.Rotated, "")
		})
	}
}

func TestItSaysWhatTheAuditLogCannotTell(t *testing.T) {
	w := newWorker(newSite(t))
	w.entry.Every = time.Nanosecond
	w.pass(scheduled, rotate.Rotated, "")
	answerWith := func(status int, body string) {
		w.api = w.through(func(out http.ResponseWriter, r *http.Request, node http.Handler) {
			if !strings.HasPrefix(r.URL.Path, "/v1/audit/") {
				node.ServeHTTP(out, r)
				return
			}
			genuine := httptest.NewRecorder()
			node.ServeHTTP(genuine, r)
			maps.Copy(out.Header(), genuine.Header())
			out.Header().Del("Content-Length")
			out.WriteHeader(status)
			fmt.Fprint(out, body)
		})
	}
	answerWith(http.StatusOK, `{"reads_complete": false, "gaps": [{"node": "n1", "kind": "ended"}]}`)
	w.pass(scheduled, rotate.Waiting, "the audit log is incomplete")
	answerWith(http.StatusOK, `{"uncertain": [{"summed": true, "count": 9}], "reads_complete": true, "gaps": []}`)
	w.pass(scheduled, rotate.Waiting, "too many requests")
	answerWith(http.StatusOK, `{"reads_complete_since": "2027-01-01T00:00:00Z", "gaps": [{"kind": "expired", "until": "2027-01-01T00:00:00Z"}]}`)
	w.pass(scheduled, rotate.Rotated, "")
	answerWith(http.StatusRequestEntityTooLarge, `{"code": "too_large", "detail": "too many reads"}`)
	w.pass(scheduled, rotate.Waiting, "cannot tell who still uses")
	w.entry.Wait = 0
	w.pass(scheduled, rotate.Overdue, "cannot tell who still uses")
	w.entry.Wait = time.Hour
	w.pass(forced, rotate.Rotated, "cannot tell who still uses")
	w.api = w.clientOf(w.issue("blind", []string{"read", "create", "update", "history"}, w.ns, "rotation/"+w.ns))
	w.pass(scheduled, rotate.Overdue, "lacks the audit right")
	w.wantVersion(4)
}

func TestARejectedPassword(t *testing.T) {
	w := newWorker(newSite(t))
	w.pass(forced, rotate.Rotated, "")
	tried := map[string]bool{}
	w.refusal = func(c target.Change) error {
		tried[c.To.Password] = true
		return fmt.Errorf("the policy forbids %s after %s", c.To.Password, c.Old)
	}
	w.pass(forced, rotate.Failed, "the policy forbids [secret] after [secret]")
	w.pass(scheduled, rotate.Failed, "forbids")
	w.init(rotate.InitOptions{}, rotate.Failed, "forbids")
	w.pass(dryRun, rotate.Unfinished, "")
	w.pass(check, rotate.Unfinished, "")
	w.entry.Grace = 0
	w.pass(check, rotate.Stuck, "is not finished")
	w.wantVersion(2)
	if len(tried) != 1 {
		t.Errorf("%d passwords were tried, though the first may yet take effect", len(tried))
	}
	w.init(rotate.InitOptions{Abandon: true}, rotate.Current, "")
	w.refusal = nil
	w.pass(forced, rotate.Rotated, "")
	if tried[w.credential(0).Password] {
		t.Error("the rejected password is published")
	}
}

func TestItStopsAtWhatOthersHaveWritten(t *testing.T) {
	w := newWorker(newSite(t))
	w.pass(forced, rotate.Rotated, "")
	before := maps.Clone(w.passwords)

	w.put(w.secret, fmt.Sprintf(`{"username": "a", "password": %q}`, w.passwords["a"])) // a rollback
	w.pass(forced, rotate.Stuck, "somebody else has changed")
	w.pass(check, rotate.Stuck, "somebody else has changed")
	w.init(rotate.InitOptions{}, rotate.Current, "")

	w.ok(w.owner.Delete(w.ctx, w.secret, nil))
	w.pass(forced, rotate.Stuck, "deleted")
	w.init(rotate.InitOptions{}, rotate.Stuck, "deleted")
	w.ok(w.owner.Undelete(w.ctx, w.secret, nil))

	w.put(w.record, fmt.Sprintf(`{"format": 1, "base": 3, "from": {"username": "a", "password": %q}, "to": {"username": "root", "password": "x"}}`, w.passwords["a"]))
	w.pass(scheduled, rotate.NeedsSetup, "no rotation record for these users")
	w.put(w.record, `{"format": 2}`)
	w.init(rotate.InitOptions{}, rotate.Failed, "a later release")
	w.put(w.record, `precious`)
	w.init(rotate.InitOptions{}, rotate.Failed, "is not a rotation record")
	w.ok(w.owner.Delete(w.ctx, w.record, nil))
	w.init(rotate.InitOptions{}, rotate.Current, "")
	if !maps.Equal(before, w.passwords) {
		t.Error("a password has changed")
	}
	w.pass(forced, rotate.Rotated, "")

	w.put(w.secret, "hunter2")
	w.init(rotate.InitOptions{Reset: true}, rotate.Failed, "not a JSON object")
}

func TestAnEditStopsNoRotation(t *testing.T) {
	w := newWorker(newSite(t))
	w.refusal = func(target.Change) error { return errors.New("read only") }
	w.pass(forced, rotate.Failed, "read only")
	for _, host := range []string{"db1", "db2"} {
		w.putWith("host", host)
	}
	w.pass(check, rotate.Unfinished, "")
	w.refusal = nil
	w.pass(scheduled, rotate.Rotated, "")
	found, err := w.owner.Get(w.ctx, w.secret, nil)
	if err != nil || found.Version != 4 || !strings.Contains(string(found.Value.Reveal()), `"db2"`) {
		t.Errorf("version %d lacks the edit: %v", found.Version, err)
	}
	w.must(errors.Join(w.Test(w.ctx, w.credential(3)), w.Test(w.ctx, w.credential(4))))
}

// putWith writes the published credential with another field. That version has no due date.
func (w *worker) putWith(field, text string) {
	c := w.credential(0)
	w.put(w.secret, fmt.Sprintf(`{"username": %q, "password": %q, %q: %q}`, c.Username, c.Password, field, text))
}

func TestACopyOfThePasswordIsRefused(t *testing.T) {
	w := newWorker(newSite(t))
	w.entry.Every = time.Nanosecond
	w.putWith("url", "postgres://a:"+w.passwords["a"]+"@db/shop")
	w.pass(scheduled, rotate.Failed, `its field "url" has a copy`)
	if w.head().Due.IsZero() {
		t.Error("a secret whose passes fail has no due date")
	}
	w.init(rotate.InitOptions{}, rotate.Failed, "has a copy")
	w.pass(forced, rotate.Rotated, "has a copy")
	w.pass(check, rotate.Failed, "has a copy")
	w.putWith("url", "postgres://db/shop")
	w.pass(forced, rotate.Rotated, "")
}

func TestAResetOfACommandEndsBothPasswords(t *testing.T) {
	w := newWorker(newSite(t))
	w.pass(forced, rotate.Rotated, "")
	leaked := maps.Clone(w.passwords)
	w.init(rotate.InitOptions{Reset: true}, rotate.Rotated, "")
	if w.passwords["a"] == leaked["a"] || w.passwords["b"] == leaked["b"] {
		t.Error("a leaked password works after a reset")
	}
	w.must(w.Test(w.ctx, w.credential(0)))

	clear(w.passwords) // The target has lost both.
	w.init(rotate.InitOptions{Reset: true}, rotate.Rotated, "")
	w.pass(forced, rotate.Rotated, "")
}

func TestATTLLimitIsRefused(t *testing.T) {
	w := newWorker(newSite(t))
	for _, p := range []dsv.Path{w.secret, w.record} {
		w.ok(w.owner.SetMetadata(w.ctx, p, dsv.MetadataChange{LimitsChange: dsv.LimitsChange{TTLSeconds: new(int64(3600))}}, nil))
		w.pass(forced, rotate.Failed, "would let "+p.String()+" expire")
		w.ok(w.owner.SetMetadata(w.ctx, p, dsv.MetadataChange{LimitsChange: dsv.LimitsChange{TTLSeconds: new(int64(0)), CASRequired: new(true)}}, nil))
	}
	w.pass(forced, rotate.Rotated, "")
	w.ok(w.owner.SetLimits(w.ctx, w.secret.NS, dsv.LimitsChange{TTLSeconds: new(int64(3600))}, nil))
	w.useRandom()
	w.pass(scheduled, rotate.Failed, "a TTL limit")
}
