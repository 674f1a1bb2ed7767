package setup

import (
	"bytes"
	"context"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/recovery"
)

// firstTokens are the tokens that a cluster begins with: one signs changes, the other is for every day.
type firstTokens struct{ admin, everyday auth.Token }

func (f firstTokens) wipe() {
	f.admin.Secret.Wipe()
	f.everyday.Secret.Wipe()
}

// takeSetting notes a token that was made, or the first claim of the next CONFIG.
func (s *surveyed) takeSetting(m *metapb.Setting) {
	if m.GetType() == claimType && s.claim == nil && s.byOperator(m) {
		s.claim = m
	}
	if m.GetType() != auth.TokenType || len(m.GetValue()) == 0 {
		return
	}
	if s.founder == "" && s.byOperator(m) {
		s.founder = m.GetId()
	}
	s.made[m.GetId()] = true
}

// byOperator reports whether a key of the operator has signed a setting for the CONFIG in force.
func (s *surveyed) byOperator(m *metapb.Setting) bool {
	return auth.SignedByAny(s.config.Operators, s.config.ID(), m)
}

// tokens appends the first tokens that the log has not had yet, for a CONFIG.
func (w *logWork) tokens(ctx context.Context, l *commitlog.Log, found *surveyed, config meta.Config) error {
	f, ok, err := w.first(found.founder)
	defer f.wipe()
	if err != nil || !ok {
		return err
	}
	for _, t := range []struct {
		auth.Token
		name string
		verb auth.Verb
	}{{f.admin, "administrator", auth.Admin}, {f.everyday, "everyday", auth.AllVerbs & auth.VerbsAt(config.Level)}} {
		if found.made[t.ID] {
			continue
		}
		s, err := auth.Issue(t.Token, auth.Request{Name: t.name, Prefixes: []string{""}, Verbs: t.verb.Names()})
		if err != nil {
			return err
		}
		if w.Operator == nil {
			return conflict(filepath.Base(Layout{}.OperatorKey(1)), "of this cluster signs the first tokens, and is not in the directory: put it or the other operator key back, and run this again")
		}
		auth.SignAs(auth.Operator, w.Operator, config.ID(), s)
		if err := appendSetting(ctx, l, s); err != nil {
			return err
		}
	}
	return nil
}

func appendSetting(ctx context.Context, l *commitlog.Log, s *metapb.Setting) error {
	return logError("setting", recovery.Append(ctx, l, &metapb.Record{Body: &metapb.Record_Setting{Setting: s}}, commitlog.Control))
}

// firstTokens returns the first tokens and keeps them in files. These are written before the
// records, so if a run stops between the two, the next one appends the same tokens.
func (r *Runner) firstTokens(founder string) (f firstTokens, ok bool, err error) {
	for _, t := range []struct {
		path, use string
		to        *auth.Token
		text      func(auth.Token) dsv.Secret
	}{{r.lay.AdminToken(), "signs new tokens and other changes, and is never sent: keep it in a safe place", &f.admin, auth.Token.AdminText},
		{r.lay.Token(), "may do everything with secrets, and look at the cluster: for every day", &f.everyday, auth.Token.Text}} {
		if !exists(t.path) {
			if founder != "" {
				r.say("%s is missing and was made earlier; dsvctl token create makes others", t.path)
				return f, false, nil
			}
			if err := writeToken(t.path, t.text); err != nil {
				return f, false, err
			}
			r.say("made  %s, which %s", t.path, t.use)
		}
		if *t.to, err = readToken(t.path); err != nil {
			return f, false, err
		}
	}
	if founder != "" && founder != f.admin.ID {
		return f, false, conflict(r.lay.AdminToken(), "has another token than the one that init made for this log ("+founder+")")
	}
	return f, true, nil
}

// writeToken writes a new token to a file.
func writeToken(path string, textOf func(auth.Token) dsv.Secret) error {
	t := auth.NewToken()
	defer t.Secret.Wipe()
	text := textOf(t)
	defer text.Wipe()
	line := append(bytes.Clone(text.Reveal()), '\n')
	defer clear(line)
	return identity.WriteWhole(path, line, 0o600)
}

func readToken(path string) (auth.Token, error) {
	b, err := textfile.ReadBytes(path, textfile.MaxSize)
	if err != nil {
		return auth.Token{}, local(path, err)
	}
	defer clear(b)
	t, err := auth.ParseToken(bytes.TrimSuffix(b, []byte("\n")))
	if err != nil {
		return auth.Token{}, conflict(path, "does not hold a token")
	}
	return t, nil
}
