package accesscmd

import (
	"cmp"
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
	"github.com/dsvault/dsv/internal/ctl/secretio"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

func tokenChild(a *cmdutil.App) *cobra.Command {
	var r dsv.ChildRequest
	var out, prefix string
	cmd := a.Remote(&cobra.Command{
		Use: "child", Short: "Make a short-lived token with some of your rights", Args: cmdutil.Args(0, 0),
		Long: `Make a child of your token, and show its text once. It needs no administrator.
The child acts under your name, and ends with your token at the latest.

Keep the child's accessor, a public id with which you can look it up or revoke
it. Child tokens cannot be listed.`,
		Example: "  dsvctl token child --role shop-dev --verb read --ttl 15m --out job.token",
	}, func(cmd *cobra.Command, c *client.Client, _ []string) error {
		for name, values := range map[string][]string{"role": r.Roles, "verb": r.Verbs} {
			if cmd.Flags().Changed(name) && len(values) == 0 { // A variable that is not set must not keep all rights.
				return cmdutil.Usage("--" + name + " is empty: name one, or leave the flag out to keep all")
			}
		}
		if cmd.Flags().Changed("prefix") {
			if err := r.Namespace.UnmarshalText([]byte(prefix)); err != nil {
				return dsv.Invalid("--prefix", dsv.AsError(err).Detail)
			}
		}
		if cmd.Flags().Changed("namespace") && r.Namespace.IsZero() { // It looks as if it limited the child.
			return cmdutil.Usage("--namespace does not limit a child: give --prefix, or leave it out to keep all")
		}
		file, err := prepareTokenFile(cmd.Context(), out)
		if err != nil {
			return err
		}
		if file != nil {
			defer file.Discard()
		}
		r.Verbs = policyfile.ExpandVerbs(r.Verbs)
		child, err := c.CreateChild(cmd.Context(), r)
		if err != nil {
			return err
		}
		defer child.Token.Wipe()
		v := struct {
			dsv.Login
			Text string `json:"token,omitempty"`
			File string `json:"file,omitempty"`
		}{Login: child, File: out}
		if err := secretio.KeepPrivate(a, file); err != nil {
			return err
		}
		if file == nil {
			v.Text = string(child.Token.Reveal())
		} else if err := commitToken(file, child.Token); err != nil {
			return err
		}
		if a.Settings.Output == "table" {
			a.Note("accessor %s\nexpires %s", child.Accessor, lookup.FormatExpiry(child.Expires))
		}
		return a.Print(v, func(w io.Writer) {
			if file == nil {
				output.Row(w, v.Text)
			}
		})
	})
	f := cmd.Flags()
	f.StringSliceVar(&r.Roles, "role", nil, "role of yours that the child keeps; repeat for more (default all)")
	f.StringSliceVar(&r.Verbs, "verb", nil, "limit the child to these rights or presets (default all of yours)")
	f.StringVar(&prefix, "prefix", "", "limit the child to this namespace and those below it (default all of yours)")
	lookup.CompleteVerbs(cmd, auth.AllVerbs)
	_ = cmd.RegisterFlagCompletionFunc("role", lookup.CompleteNames(a, lookup.CompleteOwnRoles)) // the flag exists
	f.DurationVar(&r.Life, "ttl", 0, "lifetime, of at most 24h (default 1h)")
	f.StringVar(&out, "out", "", "write the text to this file and not to standard output")
	return cmd
}

func tokenShow(a *cmdutil.App) *cobra.Command {
	var file string
	cmd := a.Remote(&cobra.Command{
		Use: "show {ACCESSOR | --file FILE}", Short: "Show a child token's rights and expiry", Args: cmdutil.Args(0, 1),
		Example: "  dsvctl token show --file job.token",
		Long: `Show a child of your token by its accessor, or any token by its text. The exit
code is 3 if the token is no longer valid.`,
	}, func(cmd *cobra.Command, c *client.Client, list []string) error {
		ref, err := tokenRef(a, list, file)
		if err != nil {
			return err
		}
		defer ref.Token.Wipe()
		id, err := c.LookupChild(cmd.Context(), ref)
		if err != nil {
			return err
		}
		return a.Print(id, func(w io.Writer) { lookup.IdentityRows(w, id) })
	})
	cmd.Flags().StringVar(&file, "file", "", "file with the text of the token to look up")
	return cmd
}

// tokenRef returns the token that an argument or else a file names. The caller wipes its text.
func tokenRef(a *cmdutil.App, list []string, file string) (ref dsv.TokenRef, err error) {
	switch {
	case (len(list) == 0) == (file == ""):
		return ref, cmdutil.Usage("name the token by an argument or by --file, and not by both")
	case file != "":
		ref.Token, err = a.ReadToken(file)
		return ref, err
	case output.HasToken(list[0]):
		return ref, cmdutil.Usage("do not pass a token as an argument, because other users can see it: put it in a file, and give --file")
	}
	return dsv.TokenRef{Accessor: list[0]}, nil
}

// isChildAccessor reports whether an argument begins like the accessor of a child, even if the rest is damaged.
func isChildAccessor(arg string) bool {
	short, _, hasLink := strings.Cut(arg, ".")
	return hasLink && auth.IsAccessor(short)
}

// revokeChild revokes a child token or a login with the ordinary token.
func revokeChild(ctx context.Context, a *cmdutil.App, list []string, file string) error {
	ref, err := tokenRef(a, list, file)
	if err != nil {
		return err
	}
	defer ref.Token.Wipe()
	if token, err := auth.ParseToken(ref.Token.Reveal()); err == nil {
		token.Secret.Wipe()
		return cmdutil.Usage("this is not a child token or a login token, so an administrator must revoke it: dsvctl token revoke " + token.ID)
	}
	c, err := signing.Observer(a).WithEndToEndToken().Client()
	if err != nil {
		return err
	}
	if err := c.RevokeChild(ctx, ref); err != nil {
		return err
	}
	return printRevoked(a, cmp.Or(ref.Accessor, "the token in "+file))
}
