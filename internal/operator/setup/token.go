package setup

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"path/filepath"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/logio"
)

// firstTokens are the tokens that a cluster begins with: one signs changes, the other is for every day.
type firstTokens struct{ admin, everyday auth.Token }

func (f firstTokens) wipe() {
	f.admin.Secret.Wipe()
	f.everyday.Secret.Wipe()
}

// appendTokens appends the first tokens that the log has not had yet, for a CONFIG.
func (w *logInit) appendTokens(ctx context.Context, l *commitlog.Log, found *logio.Survey, config meta.Config) error {
	f, ok, err := w.first(found.Founder)
	defer f.wipe()
	if err != nil || !ok {
		return err
	}
	for _, t := range []struct {
		auth.Token
		name string
		verb auth.Verb
	}{{f.admin, "administrator", auth.Admin}, {f.everyday, "everyday", auth.AllVerbs & auth.VerbsAt(config.Level)}} {
		if found.Made[t.ID] {
			continue
		}
		s, err := auth.Issue(t.Token, auth.TokenRequest{Name: t.name, Prefixes: []string{""}, Verbs: t.verb.Names()})
		if err != nil {
			return err
		}
		if w.access.Operator == nil {
			return failure.Conflict(filepath.Base(Layout{}.OperatorKey(1)), "of this cluster signs the first tokens, and is not in the directory: put it or the other operator key back, and run this again")
		}
		auth.SignAs(auth.Operator, w.access.Operator, config.ID(), s)
		if err := logio.AppendSetting(ctx, l, s); err != nil {
			return err
		}
	}
	return nil
}

// firstTokens returns the first tokens and keeps them in files. These are written before the
// records, so if a run stops between the two, the next one appends the same tokens.
func (d *Directory) firstTokens(founder string) (f firstTokens, ok bool, err error) {
	for _, t := range []struct {
		path, use string
		to        *auth.Token
		text      func(auth.Token) dsv.Secret
	}{{d.Layout().AdminToken(), "signs new tokens and other changes, and is never sent: keep it in a safe place", &f.admin, auth.Token.AdminText},
		{d.Layout().Token(), "has all rights on secrets and can view the cluster's status: use it for everyday work", &f.everyday, auth.Token.Text}} {
		if !Exists(t.path) {
			if founder != "" {
				d.Printf("%s is missing and was made earlier; dsvctl token create makes others", t.path)
				return f, false, nil
			}
			if err := writeToken(t.path, t.text); err != nil {
				return f, false, err
			}
			d.Printf("made  %s, which %s", t.path, t.use)
		}
		if *t.to, err = readToken(t.path); err != nil {
			return f, false, err
		}
	}
	if founder != "" && founder != f.admin.ID {
		return f, false, failure.Conflict(d.Layout().AdminToken(), "has another token than the one that init made for this log ("+founder+")")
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
	return identity.WriteAtomic(path, line, 0o600)
}

func readToken(path string) (auth.Token, error) {
	b, err := textfile.ReadBytes(path, textfile.MaxSize)
	if err != nil {
		return auth.Token{}, failure.File(path, err)
	}
	defer clear(b)
	t, err := auth.ParseToken(bytes.TrimSuffix(b, []byte("\n")))
	if err != nil {
		return auth.Token{}, failure.Conflict(path, "does not hold a token")
	}
	return t, nil
}

// AppendFirstTokens gives the first log of a restore its two tokens, and keeps them in the directory. key signs them for
// the CONFIG conf.
func (d *Directory) AppendFirstTokens(ctx context.Context, l *commitlog.Log, key ed25519.PrivateKey, conf meta.Config) error {
	w := logInit{access: &LogAccess{LogOptions: LogOptions{Operator: key}}, first: d.firstTokens}
	return w.appendTokens(ctx, l, &logio.Survey{}, conf)
}
