package contextcmd

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/oidc"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// contextAdder is one run of dsvctl context add. Its methods handle the form that reads a file of dsvctl context
// export.
type contextAdder struct {
	app      *cmdutil.App
	mode     modeFlags
	update   bool
	question cmdutil.Question
}

// namesFile reports whether the last argument is a file. A single argument counts as a name wherever it can be one.
func (d *contextAdder) namesFile(list []string) bool {
	if len(list) == 2 {
		return true
	}
	known, _ := contexts.For(d.app.Getenv).Load() // Both forms report a faulty file.
	if _, exists := known.Contexts[list[0]]; exists || len(d.app.Flags.Addr) > 0 {
		return false
	}
	if info, err := os.Stat(list[0]); err == nil {
		return !info.IsDir()
	}
	return list[0] == "-" || slices.Contains([]string{".yaml", ".yml", ".json"}, filepath.Ext(list[0]))
}

// addFromFile adds the context of the arguments [NAME] FILE.
func (d *contextAdder) addFromFile(ctx context.Context, list []string) error {
	e, err := d.readExport(ctx, list)
	if err != nil {
		return err
	}
	c, err := contextOfFlags(d.app, contexts.Context{Addr: e.Addr, Audience: e.Audience, Fingerprint: e.Fingerprint}, d.mode)
	if err != nil {
		return err
	}
	file := contexts.For(d.app.Getenv)
	before, err := file.Load()
	if err != nil {
		return err
	}
	if err := d.checkSeparate(&before, e); err != nil {
		return err
	}
	if err := d.confirmTrust(ctx, e); err != nil {
		return err
	}
	login := cmp.Or(e.Login, new(contexts.Login))
	provider := oidc.Config{URL: login.Provider, ClientID: login.ClientID, Scopes: login.Scopes}
	err = file.Update(ctx, func(s *contexts.Set) (err error) {
		if err := d.checkSeparate(s, e); err != nil { // The question may have waited for long.
			return err
		}
		if c.CA, err = file.SaveCertificates(e.CA); err != nil {
			return err
		}
		if provider.CAFile, err = file.SaveCertificates(login.CA); err != nil {
			return err
		}
		file.Put(s, e.Name, c)
		return nil
	})
	if err != nil {
		return err
	}
	switch {
	case e.Login != nil:
		d.app.Note("To log in, run: dsvctl login --context %s%s", e.Name, d.rememberProvider(ctx, &before, e, provider))
	case c.TokenFile == "":
		d.app.Note("Once you have a token, run: dsvctl context add %s --update --token-file FILE", e.Name)
	}
	return printContexts(d.app)
}

func (d *contextAdder) readExport(ctx context.Context, list []string) (e contexts.Export, _ error) {
	if d.update || len(d.app.Flags.Addr) > 0 || d.app.Flags.CA != "" || d.mode.audience != "" || d.mode.fingerprint != "" {
		return e, cmdutil.Usage("a context file cannot be combined with other settings: leave out --update, --addr, --ca, --audience and --fingerprint")
	}
	name := list[len(list)-1]
	in := secretio.InputOptions{AllowEmpty: true} // The parser gives a better error for an empty file.
	text, err := in.Input(ctx, d.app, name, "a file of dsvctl context export", contexts.MaxExport)
	if err != nil {
		return e, err
	}
	if e, err = contexts.ParseExport(text.Reveal()); err != nil {
		return e, fmt.Errorf("%s: %w", output.InputName(name), err)
	}
	if len(list) == 2 {
		e.Name = list[0]
	}
	return e, contexts.CheckName(e.Name)
}

// checkSeparate refuses a file that would send the credentials of a context, or a saved login, to its own addresses.
func (d *contextAdder) checkSeparate(s *contexts.Set, e contexts.Export) error {
	if _, exists := s.Contexts[e.Name]; exists {
		return dsv.E(dsv.KindConflict, dsv.CodeExists, "the context "+e.Name+" exists already, and a file cannot change an existing context. "+
			"Choose another name with dsvctl context add NAME FILE, or first run dsvctl context delete "+e.Name)
	}
	saved, loggedIn := oidc.LoginFileFor(e.Addr, d.app.Getenv, func(string, ...any) {}).InMode(e.Fingerprint).Load()
	if loggedIn && !contexts.Addrs(saved.Addr).Covers(e.Addr) {
		logout := "dsvctl logout --addr " + saved.Addr[0]
		if e.Fingerprint != "" {
			logout = "dsvctl logout in your end-to-end context of " + saved.Addr[0]
		}
		return cmdutil.Usage("your saved login would be sent to new addresses from this file: first run " + logout)
	}
	return nil
}

func (d *contextAdder) confirmTrust(ctx context.Context, e contexts.Export) error {
	d.app.Waiting.Stop()
	d.app.Note("%s", describeExport(e))
	if !d.question.IsTyped() {
		return nil
	}
	return cmdutil.AskToAccept(ctx, d.app, "This cluster will get your login or token, and the secrets that you store.")
}

// rememberProvider saves the provider for dsvctl login. Logins belong to addresses, so it saves none for a cluster that
// the user knows already. It returns the flags that dsvctl login then needs.
func (d *contextAdder) rememberProvider(ctx context.Context, before *contexts.Set, e contexts.Export, p oidc.Config) string {
	addr := e.Addr
	sharesAddress := func(name string) bool { return before.Contexts[name].Addr.Overlaps(addr) }
	isKnown := d.app.Settings.Addr.Overlaps(addr) || slices.ContainsFunc(before.Names(), sharesAddress)
	if !isKnown && oidc.LoginFileFor(addr, d.app.Getenv, d.app.Note).InMode(e.Fingerprint).SetFirstProvider(ctx, p) {
		return ""
	}
	flags := " --provider " + setup.ShellWord(p.URL) + " --client-id " + setup.ShellWord(p.ClientID)
	if len(p.Scopes) > 0 {
		flags += " --scope " + setup.ShellWord(strings.Join(p.Scopes, ","))
	}
	if p.CAFile != "" {
		flags += " --provider-ca " + setup.ShellWord(p.CAFile)
	}
	return flags
}
