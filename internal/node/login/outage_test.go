package login_test

import (
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/core"
)

func TestLoginWithoutKafkaIssuerAndTwoNodes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.login(0)
		w.issuer.Close()
		for i := range 3 {
			w.restart(i, (*core.Node).Crash)
		}
		for i := range w.Nodes {
			w.CutLog(i)
		}
		w.Nodes[3].Crash()
		w.Nodes[4].Crash()
		w.ExchangeInfo(20)
		l := w.login(1)
		w.works(l.Token)
		w.Must(w.revoke(l.Token))

		w.Nodes[2].Crash()
		e := dsv.AsError(w.try(w.issuer.Sign(job)))
		if e == nil || e.Kind != dsv.KindUnavailable || e.Have != 2 || e.Need != 3 || len(e.Silent) != 3 {
			t.Errorf("with three nodes down: %+v", e)
		}
	})
}

func TestSilentMembersDelayALoginOnlyBriefly(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.Cut(0, 1)
		w.Cut(0, 2)
		began := time.Now()
		w.login(0)
		if took := time.Since(began); took > 200*time.Millisecond {
			t.Errorf("the login took %v", took)
		}
	})
}

func TestAPassOutlivesTwoCrashes(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		l := w.login(0)
		for i := range w.Nodes {
			w.restart(i, (*core.Node).Stop)
		}
		w.works(l.Token)
		w.restart(0, (*core.Node).Crash)
		w.restart(1, (*core.Node).Crash)
		w.works(l.Token)
		w.restart(2, (*core.Node).Crash)
		w.wantRefused(l.Token, dsv.KindUnavailable)
		w.works(w.login(0).Token)
	})
}

func TestAGatewayThatLagsRefusesNobody(t *testing.T) {
	withWorld(t, func(t *testing.T, w *world) {
		w.CutLog(4)
		w.bind("ci", "new", map[string][]string{"sub": {subject}})
		l, err := w.tryAs(0, "ci", "new", w.issuer.Sign(job))
		w.Must(err)
		w.wantKind(w.read(w.Nodes[4], l.Token), dsv.KindUnavailable)
		w.HealLog(4)
		w.Eventually(time.Minute, func() error { return w.read(w.Nodes[4], l.Token) })

		w.CutLog(4)
		for i := range 3 {
			w.restart(i, (*core.Node).Crash)
		}
		w.ExchangeInfo(10)
		l = w.login(0)
		w.wantKind(w.read(w.Nodes[4], l.Token), dsv.KindUnavailable)
		w.HealLog(4)
		w.Eventually(time.Minute, func() error { return w.read(w.Nodes[4], l.Token) })
	})
}
