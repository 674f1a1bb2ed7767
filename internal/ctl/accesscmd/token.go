package accesscmd

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

// NewToken returns the command dsvctl token.
func NewToken(a *cmdutil.App) *cobra.Command {
	return cmdutil.Group("token", "Create, list and revoke tokens", tokenCreate(a), tokenChild(a), tokenList(a), tokenShow(a), tokenRevoke(a))
}

func tokenCreate(a *cmdutil.App) *cobra.Command {
	var r auth.TokenRequest
	var out string
	var q cmdutil.Question
	cmd := signing.Command(a, &cobra.Command{
		Use: "create NAME {--role ROLE | --prefix NS --verb VERB,…}", Short: "Create a token, and show its text once", Args: cmdutil.Args(0, 1),
		Long: `Create a token. An admin token signs the change on this machine, and is never
sent. Name it with --admin-token-file or DSV_ADMIN_TOKEN_FILE.

Only an operator key can create an admin token, or with --verb manage an admin
token for one prefix:
  dsvctl token create NAME --verb admin --prefix / --admin-token-file operator-1.key`,
		Example: "  dsvctl token create ci --prefix team-a --verb reader --ttl 30d --out ci.token",
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		if len(list) > 0 && r.Name != "" {
			return cmdutil.Usage("too many arguments: --name already names the token. Write lists without spaces, as in --verb read,list")
		}
		r.Name = cmp.Or(append(list, r.Name)...)
		r.Verbs = policyfile.ExpandVerbs(r.Verbs)
		forBackups := slices.Contains(r.Verbs, auth.Backup.String())
		if forBackups && len(r.Prefixes) == 0 {
			r.Prefixes = []string{"/"}
		}
		if len(r.Prefixes) == 0 && len(r.Roles) == 0 {
			return cmdutil.Usage("--prefix is missing: name a namespace, or / for all of them. Or give --role")
		}
		for i, p := range r.Prefixes {
			switch {
			case strings.ContainsAny(p, ":{") || strings.Contains(p, " except "):
				return cmdutil.Usage("--prefix takes only a namespace. For a key or an exception, give --role: see dsvctl role create --help")
			case strings.ContainsAny(p, ",*"):
				return cmdutil.Usage("--prefix " + p + " is not a namespace: for several, repeat --prefix. Each one also covers the namespaces below it")
			case p == "": // A node would take this for all namespaces, but it is probably an unset variable.
				return cmdutil.Usage("--prefix is empty: name a namespace, or / for all of them")
			case p == "/":
				r.Prefixes[i] = ""
			}
		}
		if len(r.Roles) > 1 {
			items, _ := signing.PolicyItems(cmd.Context(), a) // Creating a token must work without a token that can list roles.
			if leaks := policyfile.JointLeaks(r.Roles, items); len(leaks) > 0 {
				a.Note("%s", strings.Join(leaks, "\n"))
				if err := q.Ask(r.Name, "these roles together grant more than they seem to. Correct them, or confirm that it is meant"); err != nil {
					return err
				}
			}
		}
		file, err := prepareTokenFile(cmd.Context(), out)
		if err != nil {
			return err
		}
		if file != nil {
			defer file.Discard()
		}
		t := auth.NewToken()
		defer t.Secret.Wipe()
		s, err := auth.Issue(t, r)
		if err == nil {
			err = signing.WithSigner(a, func(sign signing.Signer) error { return signing.Send(cmd.Context(), a, c, s, sign) })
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
		switch err = secretio.KeepPrivate(a, file); {
		case err != nil:
		case file == nil:
			err = printNewToken(a, t.ID, r, text, out)
		default:
			if err = commitToken(file, text); err == nil {
				return printNewToken(a, t.ID, r, text, out)
			}
		}
		if err != nil {
			a.Note("the token was created, but could not be written out; revoke it: dsvctl token revoke %s", t.ID)
		}
		return err
	})
	f := cmd.Flags()
	f.StringVar(&r.Name, "name", "", "the token's name, as an alternative to the argument NAME")
	f.StringSliceVar(&r.Roles, "role", nil, "role that gives the token its rights, in place of --prefix and --verb; repeat for more")
	f.StringArrayVar(&r.Prefixes, "prefix", nil, `namespace, with all below it; repeat for more; / for all`)
	f.StringSliceVar(&r.Verbs, "verb", nil, "reader, writer, owner, or "+auth.AllVerbs.String()+"; or admin, manage or backup alone")
	lookup.CompleteVerbs(cmd, auth.AllVerbs|auth.SigningVerbs)
	f.DurationVar(&r.TTL, "ttl", r.TTL, "lifetime, like 30d or 12h; 0d never expires")
	f.BoolVar(&r.EndToEnd, "end-to-end", false, "make a token for protected prefixes, which no node ever sees: see dsvctl protect --help")
	f.StringVar(&out, "out", "", "write the text to this file and not to standard output")
	return q.Register(a, cmd)
}

// prepareTokenFile returns the file that a new token will go to, or nil for no name. It never replaces another token.
func prepareTokenFile(ctx context.Context, name string) (*outfile.File, error) {
	if name == "" {
		return nil, nil
	}
	if err := outfile.CheckPrivate(name, ""); err != nil {
		return nil, err
	}
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() && info.Size() > 0 && !outfile.Same(name, "/dev/stdout") {
		return nil, cmdutil.Usage(name + " already exists, and may hold a token that is in use: name another file, or remove it first")
	}
	return outfile.Prepare(ctx, name, 128, 0)
}

func commitToken(file *outfile.File, text dsv.Secret) error {
	line := append(bytes.Clone(text.Reveal()), '\n')
	defer clear(line)
	return file.Commit(line)
}

func printNewToken(a *cmdutil.App, id string, r auth.TokenRequest, text dsv.Secret, file string) error {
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
	}{ID: id, Name: r.Name, Prefixes: r.Prefixes, Verbs: r.Verbs, Role: auth.SoleElement(r.Roles), Roles: r.Roles, File: file, EndToEnd: r.EndToEnd}
	if file == "" {
		v.Text = string(text.Reveal())
	}
	if a.Settings.Output == "table" {
		a.Note("token %s (%s)", id, r.Name)
	}
	return a.Print(v, func(w io.Writer) {
		if file == "" {
			output.Row(w, v.Text)
		}
	})
}
