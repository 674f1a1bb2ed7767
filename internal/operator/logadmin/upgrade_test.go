package logadmin

import (
	"io"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/configlog"
	"github.com/dsvault/dsv/internal/operator/logio"
	"github.com/dsvault/dsv/internal/operator/setup"
	"github.com/dsvault/dsv/internal/operator/setup/setuptest"
)

// The same log of the attacker. log upgrade must not report success on it.
func TestNoUpgradeOnTheAttackersLog(t *testing.T) {
	l, ctx := setuptest.Begin(t), t.Context()
	setuptest.Init(t, setup.Options{Dir: l.Dir})
	compromised, err := setup.OperatorKey(l.OperatorKey(2))
	setuptest.Must(t, err)
	key, err := setup.OperatorKey(l.OperatorKey(1))
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.ReplaceOperator(ctx, l.Dir, l.OperatorKey(1), io.Discard))
	log, err := configlog.Open(ctx, setuptest.View(t, l, io.Discard), "test", nil)
	setuptest.Must(t, err)
	defer log.Close()
	end, err := log.EndOffset(ctx, commitlog.Control)
	setuptest.Must(t, err)
	setuptest.Must(t, log.Trim(ctx, commitlog.Control, end))
	first, _ := meta.Accept(meta.Config{}, log.Found.Configs[0])
	fork, own := first, identity.NewKey()
	fork.Operators, fork.Level = [][]byte{first.Operators[0], setuptest.Public(own)}, format.Newest
	pb, err := fork.Sign(compromised, first)
	setuptest.Must(t, err)
	setuptest.Must(t, setuptest.AppendConfig(ctx, log.Log, log.Found.Configs[0], commitlog.Control))
	setuptest.Must(t, setuptest.AppendConfig(ctx, log.Log, pb, commitlog.Control))
	claim := &auth.Setting{Type: logio.ClaimType, Value: log.Found.Config.Sum[:]}
	auth.SignAs(auth.Operator, setuptest.Signer(own), fork.ID(), claim)
	setuptest.Must(t, logio.AppendSetting(ctx, log.Log, claim))
	out := new(strings.Builder)
	if err := Upgrade(ctx, setuptest.View(t, l, out), key, func(format.Level) error { return nil }); err == nil {
		t.Errorf("it succeeds:\n%s", out)
	}
}
