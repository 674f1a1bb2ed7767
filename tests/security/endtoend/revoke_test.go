package endtoend

import (
	"fmt"
	"net/http"
	"slices"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/operator/setup"
	protocol "github.com/dsvault/dsv/internal/protocol/e2e"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/e2etest"
)

// k-1 members say that they have applied a revocation, and drop it.
func TestARevocationHoldsAgainstLiars(t *testing.T) {
	s := shared(t)
	victim, err := s.EndToEnd(t.Context())
	must(t, err)
	revocation := auth.Revocation(crypt.Must(auth.ParseSigner("", victim.Token.Reveal())).ID)
	auth.SignAs(auth.Operator, crypt.Must(setup.OperatorKey(s.Layout().OperatorKey(1))), s.Config.ClusterID, revocation)
	drops := s.says(http.StatusOK, []byte("{}"))

	onlyLiars := behavior(func(x exchange) e2etest.Reply {
		switch {
		case x.URL.Path != protocol.PathSettings:
			return x.truth()
		case slices.Contains(s.Config.Members[:five.K-1], x.member):
			return drops(x)
		}
		return unavailable(x)
	})
	if _, err := connect(t, s.once(), onlyLiars.transport()).PutSetting(t.Context(), auth.ToAPISetting(revocation)); err == nil {
		t.Fatal("the liars alone have confirmed it")
	}

	_, err = s.deceived(t, five.K-1, drops, protocol.PathSettings).PutSetting(t.Context(), auth.ToAPISetting(revocation))
	must(t, err)
	must(t, cluster.Retry(t.Context(), waitTimeout, func() error {
		if _, err := connect(t, victim, e2e.Transport{}).WhoAmI(t.Context()); dsv.KindOf(err) != dsv.KindUnauthenticated {
			return fmt.Errorf("the revoked token gets %v", err)
		}
		return nil
	}))
}
