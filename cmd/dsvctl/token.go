package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/cli/outfile"
	"github.com/dsvault/dsv/internal/cli/output"
	"github.com/dsvault/dsv/internal/cli/policyfile"
	"github.com/dsvault/dsv/internal/operator/failure"
	"github.com/dsvault/dsv/internal/operator/setup"
)

func tokenCreate(a *app) *cobra.Command {
	var r auth.Request
	var out string
	cmd := a.signed(&cobra.Command{
		Use: "create NAME {--role ROLE | --prefix NS --verb VERB,…}", Short: "Create a token, and show its text once", Args: args(0, 1),
		Long: `Create a token. An admin token signs the change on this machine, and is never
sent. Name it with --admin-token-file or DSV_ADMIN_TOKEN_FILE.

Only an operator key can create an admin token, or with --verb manage an admin
token for one prefix:
  dsvctl token create NAME --verb admin --prefix / --admin-token-file operator-1.key`,
		Example: "  dsvctl token create ci --prefix team-a --verb reader --ttl 30d --out ci.token",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if len(list) > 0 && r.Name != "" {
			return usage("too many arguments: the token has its name from --name. Put no blank into a list, as in --verb read,list")
		}
		r.Name = cmp.Or(append(list, r.Name)...)
		r.Verbs = policyfile.ExpandVerbs(r.Verbs)
		forBackups := slices.Contains(r.Verbs, auth.Backup.String())
		if forBackups && len(r.Prefixes) == 0 {
			r.Prefixes = []string{"/"}
		}
		if len(r.Prefixes) == 0 && len(r.Roles) == 0 {
			return usage("--prefix is missing: name a namespace, or / for all of them. Or give --role")
		}
		for i, p := range r.Prefixes {
			switch {
			case strings.ContainsAny(p, ":{") || strings.Contains(p, " except "):
				return usage("--prefix takes only a namespace. For a key or an exception, give --role: see dsvctl role create --help")
			case strings.ContainsAny(p, ",*"):
				return usage("--prefix " + p + " is no namespace: repeat --prefix for more than one; each covers all below it")
			case p == "": // all, for a node; here it is a variable that is not set
				return usage("--prefix is empty: name a namespace, or / for all of them")
			case p == "/":
				r.Prefixes[i] = ""
			}
		}
		if len(r.Roles) > 1 {
			items, _ := a.policyItems(cmd.Context()) // To create a token takes none that may list its roles.
			for _, warning := range policyfile.JointWarnings(r.Roles, items) {
				a.note("warning: token %s: %s", r.Name, warning)
			}
		}
		file, err := prepareTokenFile(cmd.Context(), out)
		if err != nil {
			return err
		}
		if file != nil {
			defer file.Drop()
		}
		t := auth.NewToken()
		defer t.Secret.Wipe()
		s, err := auth.Issue(t, r)
		if err == nil {
			err = a.withSigner(func(sign signer) error { return a.administer(cmd.Context(), c, s, sign) })
		}
		if err != nil {
			return err
		}
		defer warnOfOrdinaryToken(cmd.Context(), a, r) // The token's text must not wait for it.
		textOf := t.Text
		if verbs, _ := auth.ParseVerbs(r.Verbs); verbs.SignsOnly() { // Issue has checked them.
			textOf = t.AdminText
		}
		if r.EndToEnd {
			textOf = t.EndToEndText
		}
		text := textOf()
		defer text.Wipe()
		a.warnOfOutput(file)
		if file == nil {
			err = a.printNewToken(t.ID, r, text, out)
		} else if err = commitToken(file, text); err == nil {
			return a.printNewToken(t.ID, r, text, out)
		}
		if err != nil {
			a.note("the token was made but not written; revoke it: dsvctl token revoke %s", t.ID)
		}
		return err
	})
	f := cmd.Flags()
	f.StringVar(&r.Name, "name", "", "the same as NAME, which lists and histories show")
	f.StringSliceVar(&r.Roles, "role", nil, "role whose rights the token follows, in place of --prefix and --verb; repeat for more")
	f.StringArrayVar(&r.Prefixes, "prefix", nil, `namespace, with all below it; repeat for more; / for all`)
	f.StringSliceVar(&r.Verbs, "verb", nil, "reader, writer, owner, or "+auth.AllVerbs.String()+"; or admin, manage or backup alone")
	completesVerbs(cmd, auth.AllVerbs|auth.SigningVerbs)
	f.DurationVar(&r.Life, "ttl", r.Life, "lifetime, like 30d or 12h; 0d never expires")
	f.BoolVar(&r.EndToEnd, "end-to-end", false, "make a token for protected prefixes, which no node ever sees: see dsvctl protect --help")
	f.StringVar(&out, "out", "", "write the text to this file and not to standard output")
	return cmd
}

// prepareTokenFile returns the file that a new token will go to, or nil for no name. It never replaces another token.
func prepareTokenFile(ctx context.Context, name string) (*outfile.File, error) {
	if name == "" {
		return nil, nil
	}
	if err := outfile.Private(name, ""); err != nil {
		return nil, err
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() > 0 && !outfile.Same(name, "/dev/stdout") {
		return nil, usage(name + " is there already, and may be a token in use: name another file, or remove it first")
	}
	return outfile.Prepare(ctx, name, 128, 0)
}

func commitToken(file *outfile.File, text dsv.Secret) error {
	line := append(bytes.Clone(text.Reveal()), '\n')
	defer clear(line)
	return file.Commit(line)
}

// signed is remote for a command that an administrator's signature is enough for. It sends no
// token: the ordinary one may be gone, or be the administrator's.
func (a *app) signed(cmd *cobra.Command, run func(*cobra.Command, *client.Client, []string) error) *cobra.Command {
	cmd.PreRun = func(*cobra.Command, []string) {
		a.adoptAdminToken()
		if text, _ := textfile.ReadBytes(a.set.CA, textfile.MaxSize); len(text) > 0 { // it may be a pipe, and revoke makes several clients
			a.set.CA, a.set.caPEM = "", string(text)
		}
		a.ordinary = new(a.set)
		a.set.dropCredentials()
	}
	a.adminFlag(cmd)
	return a.remote(cmd, run)
}

// observer returns a copy of the app that sends the ordinary token, with which a signed command looks names up.
func (a *app) observer() *app {
	observer := *a
	if a.ordinary != nil {
		observer.set = *a.ordinary
	}
	return &observer
}

// keepOrdinaryToken reads the ordinary token of a signed command for several clients, since its file may be a pipe.
func (a *app) keepOrdinaryToken() error {
	if a.ordinary == nil || a.ordinary.TokenFile == "" {
		return nil
	}
	token, err := a.readToken(a.ordinary.TokenFile)
	if err != nil {
		return err
	}
	a.ordinary.TokenFile = ""
	a.ordinary.token = token
	return nil
}

// adminFlag adds the flag of commands that an administrator signs.
func (a *app) adminFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.adminFile, "admin-token-file", "", "file with an admin token, which signs the change and is never sent (DSV_ADMIN_TOKEN_FILE)")
}

func (a *app) adminPath() string {
	return cmp.Or(a.adminFile, a.getenv("DSV_ADMIN_TOKEN_FILE"), a.contextAdminPath())
}

// adminToken returns the text of the administrator's token, and where it is from.
func (a *app) adminToken() (from string, text dsv.Secret, err error) {
	if path := a.adminPath(); path != "" {
		text, err = a.readToken(path)
		return path, text, err
	}
	if a.adoptedAdmin.Len() > 0 {
		return "the source of the token", dsv.SecretOf(bytes.Clone(a.adoptedAdmin.Reveal())), nil
	}
	if given := a.getenv("DSV_ADMIN_TOKEN"); given != "" {
		return "DSV_ADMIN_TOKEN", client.TokenOf([]byte(given)), nil
	}
	return "", text, usage("this needs an admin token: give --admin-token-file, or set DSV_ADMIN_TOKEN_FILE")
}

// asAdmin lends the administrator's token to use, and wipes it afterwards.
func (a *app) asAdmin(use func(auth.Token) error) error {
	path, text, err := a.adminToken()
	if err != nil {
		return err
	}
	defer text.Wipe()
	t, err := auth.ParseToken(text.Reveal())
	if err != nil {
		return usage(path + " does not hold a token. Where an operator key may sign, it must be in a plain file of mode 0600")
	}
	defer t.Secret.Wipe()
	return use(t)
}

// signer signs a setting for a scope.
type signer func(scope string, s *auth.Setting)

// withSigner lends use the administrator's token, or a key of the operator: that is for
// a cluster whose administrators have lost their tokens. It reads a token once, since its file may be a pipe.
func (a *app) withSigner(use func(signer) error) error {
	if key, err := setup.OperatorKey(a.adminPath()); err == nil {
		defer clear(key)
		return use(func(scope string, s *auth.Setting) { auth.SignAs(auth.Operator, key, scope, s) })
	}
	return a.asAdmin(func(admin auth.Token) error { return use(admin.Sign) })
}

// administer signs a setting, sends it, and names the nodes that have not applied it.
func (a *app) administer(ctx context.Context, c *client.Client, s *auth.Setting, sign signer) error {
	done, err := a.signAndSend(ctx, c, s, sign)
	a.noteMissing(done)
	return err
}

func (a *app) noteMissing(done dsv.SettingApplied) {
	if len(done.Missing) > 0 {
		a.note("these nodes have not applied it, and accept the old tokens until they do, even revoked ones; dsvctl status says why: %v", done.Missing)
	}
}

// signAndSend signs once more if the cluster's CONFIG has changed meanwhile.
func (a *app) signAndSend(ctx context.Context, c *client.Client, s *auth.Setting, sign signer) (none dsv.SettingApplied, _ error) {
	scope, err := c.SettingScope(ctx)
	if err != nil {
		return none, err
	}
	for again := true; ; again = false {
		if scope.Practice {
			return none, failure.Practice()
		}
		sign(auth.Scope(s, scope), s)
		done, err := putSetting(ctx, c.PutSetting, auth.ToSend(s), a.set.Timeout)
		if e, ok := errors.AsType[*dsv.Error](err); ok && e.Kind == dsv.KindInvalid && e.Field != "" { // It was parsed here before.
			e.Detail += " (a node of an older release refuses what it does not know yet: upgrade all nodes, then run dsvctl log upgrade)"
		}
		if !again || dsv.KindOf(err) != dsv.KindDenied {
			return done, err
		}
		now, failed := c.SettingScope(ctx)
		if failed != nil || now == scope {
			return done, err
		}
		scope = now
	}
}

func (a *app) printNewToken(id string, r auth.Request, text dsv.Secret, file string) error {
	v := struct {
		ID       string   `json:"id"`
		Name     string   `json:"name"`
		Prefixes []string `json:"prefixes"`
		Verbs    []string `json:"verbs"`
		Role     string   `json:"role,omitempty"`
		Roles    []string `json:"roles,omitempty"`
		Text     string   `json:"token,omitempty"`
		File     string   `json:"file,omitempty"`
		EndToEnd bool     `json:"end_to_end,omitempty"`
	}{ID: id, Name: r.Name, Prefixes: r.Prefixes, Verbs: r.Verbs, Role: auth.Only(r.Roles), Roles: r.Roles, File: file, EndToEnd: r.EndToEnd}
	if file == "" {
		v.Text = string(text.Reveal())
	}
	if a.set.Output == "table" {
		a.note("token %s (%s)", id, r.Name)
	}
	return a.print(v, func(w io.Writer) {
		if file == "" {
			output.Row(w, v.Text)
		}
	})
}

func tokenRevoke(a *app) *cobra.Command {
	var file string
	var q question
	cmd := a.signed(&cobra.Command{Use: "revoke {ID | NAME | ACCESSOR | --file FILE}", Short: "Revoke a token",
		Long: `Revoke a token. The exit code is 6 while k nodes have not applied that, since
they could still serve the token.

If --addr names several nodes, two must confirm the revocation, so that one
compromised node cannot drop it. Name each node once, and no load balancer. The
exit code is 6 if only one node confirms.

In end-to-end mode, so many nodes must confirm it with their keys that the rest
(k-1 at most) cannot serve a read. Otherwise the exit code is 6. Revoke an
end-to-end token that way.

A name must be unique. Looking it up needs a token with the observe right. With
that right, the command also names what a revoked admin has granted.

A write that began with the token can still take effect for 20 seconds, by the
clock of the Kafka log. If a node is compromised, remove that node first: that
stops such writes at once.

A child token needs no administrator. Its parent revokes it by its accessor, and
anybody by its text in --file.`,
		Example: "  dsvctl token revoke ci\n  dsvctl token revoke --file job.token",
		Args:    args(0, 1), ValidArgsFunction: completeArgument(a, tokenNames)},
		func(cmd *cobra.Command, _ *client.Client, list []string) error {
			if len(list) == 0 || file != "" || isChildAccessor(list[0]) {
				return a.revokeChild(cmd.Context(), list, file)
			}
			id, err := a.tokenID(cmd.Context(), list[0])
			if err != nil {
				return err
			}
			if err := q.ask(list[0], "revoking the token %s and its children in %s cannot be undone", id, a.clusterName()); err != nil {
				return err
			}
			s := auth.Revocation(id)
			if err := a.withSigner(func(sign signer) error { return a.administerConfirmed(cmd.Context(), s, sign) }); err != nil {
				return err
			}
			if s.GetAuthor() == id {
				a.note("that was the admin token that signed this. If there is no other, see dsvctl token create --help")
			}
			if id != list[0] && a.set.direct != nil {
				a.note("note: the nodes give no proof that %s is the id of %s: compare it with the one that token create has shown", id, list[0])
			}
			noteGrantsOf(cmd.Context(), a, id)
			return a.printRevoked(id)
		})
	cmd.Flags().StringVar(&file, "file", "", "file with the text of a child token or a login")
	return q.register(a, cmd)
}

func (a *app) printRevoked(what string) error {
	return a.print(map[string]string{"revoked": what}, func(w io.Writer) { output.Row(w, "revoked "+what) })
}
