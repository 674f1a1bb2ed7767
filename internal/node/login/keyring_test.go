package login_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/store/state"
	"github.com/dsvault/dsv/tests/kit/core"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

const minFetchInterval = 10 * time.Second

func TestRotatedAndWithdrawnKeys(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		first := w.issuer.Sign(job)
		w.wantReason("the first key", w.try(first), "")
		time.Sleep(minFetchInterval)
		w.issuer.SetKeys(issuer.NewKey("ES256"))
		second := w.issuer.Sign(job)
		w.wantReason("a new key", w.try(second), "")
		w.wantReason("the replaced key", w.try(first), dsv.ReasonKey)

		w.issuer.SetKeys()
		time.Sleep(5*time.Minute + 16*time.Second)
		w.wantReason("a withdrawn key", w.try(second), dsv.ReasonKey)
		w.issuer.Close()
		w.restart(0, (*core.Node).Crash)
		w.wantKind(w.try(second), dsv.KindUnavailable)
	})
}

func TestUnknownKeyIDsCostFewFetches(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		key := issuer.NewKey("ES256")
		for i := range 100 {
			key.ID = fmt.Sprint(i)
			w.wantReason(key.ID, w.try(key.Sign(issuer.Claims{"iss": w.issuer.URL})), dsv.ReasonKey)
			time.Sleep(minFetchInterval / 50)
		}
		if fetches := w.issuer.Fetches.Load(); fetches != 2 {
			t.Errorf("%d fetches in 20 s", fetches)
		}
	})
}

func TestBadAnswersLeaveTheKeys(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.login(0)
		unknown := issuer.NewKey("ES256").Sign(issuer.Claims{"iss": w.issuer.URL})
		fails := func(says string) {
			t.Helper()
			time.Sleep(minFetchInterval + time.Second)
			err := w.try(unknown)
			if dsv.KindOf(err) != dsv.KindUnavailable || !strings.Contains(err.Error(), says) {
				t.Errorf("%v, want %s", err, says)
			}
			began := time.Now()
			w.login(0)
			if time.Since(began) > 0 {
				t.Errorf("%s: a login with a known key has waited", says)
			}
		}
		w.issuer.AnswerKeysWith(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		fails("not answered")
		for says, answer := range map[string]http.HandlerFunc{
			"status 500": func(w http.ResponseWriter, _ *http.Request) { http.Error(w, `{"keys":[]}`, 500) },
			"redirect":   func(w http.ResponseWriter, r *http.Request) { http.Redirect(w, r, "/elsewhere", http.StatusFound) },
			"JSON":       func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, `{"error":"throttled"}`) },
			"more than":  func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(make([]byte, 2<<20)) },
		} {
			w.issuer.AnswerKeysWith(answer)
			fails(says)
		}
		w.issuer.Advertise("jwks_uri", "http://"+issuerHost+":443"+issuer.KeysPath)
		fails("no jwks_uri")
		w.issuer.Advertise("issuer", "another")
		fails(`for the issuer "another"`)
		if failing := w.Nodes[0].Logins.Stats().FailingIssuers; failing != 1 {
			t.Errorf("%d issuers fail", failing)
		}
	})
}

func TestAChangedIssuerLosesItsKeys(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.login(0)
		before := w.rows(state.IssuerKeyRows)
		distrusted := *w.policy().IssuerNamed("ci")
		distrusted.CA = ""
		w.set(auth.IssuerSetting(distrusted))
		if err := w.try(w.issuer.Sign(job)); !strings.Contains(fmt.Sprint(err), "certificate") {
			t.Errorf("without the CA: %v", err)
		}
		time.Sleep(20 * time.Second)
		if after := w.rows(state.IssuerKeyRows); before != 5 || after != 0 {
			t.Errorf("%d key sets before, %d after", before, after)
		}
	})
}

// Only n1 and n2 have got a key that the issuer does not have. The others do not take it from them.
func TestEachNodeFetchesItsOwnKeys(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		genuine := w.issuer.Key()
		w.issuer.SetKeys(issuer.NewKey("ES256"))
		jwt := w.issuer.Sign(job)
		for i := range 2 {
			_, err := w.tryAs(i, "ci", "none", jwt)
			w.wantReason("fetching", err, dsv.ReasonUnknownBinding)
		}
		w.issuer.SetKeys(genuine)
		if e := dsv.AsError(w.try(jwt)); e == nil || e.Have != 2 || !strings.Contains(e.Detail, "n3: the issuer ci has no key") {
			t.Errorf("%+v", e)
		}
	})
}
