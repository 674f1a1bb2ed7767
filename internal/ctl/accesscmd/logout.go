package accesscmd

import (
	"cmp"
	"context"
	"io"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/signing"
)

func accessLogout(a *cmdutil.App) *cobra.Command {
	var target auth.LogoutTarget
	var yes bool
	cmd := signing.Command(a, &cobra.Command{
		Use: "logout {--issuer ISSUER --name NAME | --accessor ACCESSOR}", Short: "End the logins of one caller, or one token",
		Long: `End all logins of one caller, with their child tokens. Or end a single login or
child token by its accessor, the public id that whoami shows. Other callers stay
logged in.

NAME is the name that whoami, histories and the audit log show. It is refused if
the audit log has no such login. If bindings name the caller by different claims,
log out each name. If the provider has an ordinary and an end-to-end issuer, this
acts on both.

The exit code is 6 if the logout is made, but could not be checked. The check
needs a token with the observe and audit rights.

From now on, the JWTs that the caller already has are refused. To keep the caller
from getting new ones, first remove the person at the issuer.

If --addr names several nodes, two must confirm it, as for token revoke.`,
		Example: "  dsvctl access logout --issuer sso --name bea@example.com",
		Args:    cmdutil.Args(0, 0),
	}, func(cmd *cobra.Command, _ *client.Client, _ []string) error {
		l := logout{app: a, yes: yes}
		switch {
		case target.Accessor == "" && (target.Issuer == "" || target.Name == ""):
			return cmdutil.Usage("give --issuer and --name, or --accessor")
		case auth.IsID(target.Accessor):
			return cmdutil.Usage("that is the id of a token, not an accessor. To revoke the token: dsvctl token revoke " + target.Accessor)
		case target.Accessor != "":
			short, _, err := auth.ParseAccessor(target.Accessor)
			if err != nil {
				return err
			}
			isChecked, err := auth.CheckAccessor(short)
			if err != nil {
				return err
			}
			if !isChecked {
				l.doubt("this accessor has no check digits, so a typo would end no login")
			}
			target.Accessor = short
		}
		targets, err := l.plan(cmd.Context(), target)
		if err != nil {
			return err
		}
		if err := signing.WithSigner(a, func(sign signing.Signer) error { return logOut(cmd.Context(), a, targets, sign) }); err != nil {
			return err
		}
		if target.Accessor == "" {
			a.Note("the caller can log in again with a new JWT: to stop that, remove the caller at the issuer. " +
				"If the issuer's clock may be ahead, its latest JWTs still work, so run this again in a minute")
		}
		err = a.Print(map[string]any{"logged_out": target}, func(w io.Writer) { output.Row(w, "logged out "+target.String()) })
		unchecked := l.reportDoubts()
		return cmp.Or(err, unchecked)
	})
	f := cmd.Flags()
	f.StringVar(&target.Issuer, "issuer", "", "name of the issuer through which the caller logs in")
	f.StringVar(&target.Name, "name", "", "name of the caller")
	f.StringVar(&target.Accessor, "accessor", "", "accessor of a login or a child token, as whoami shows it")
	f.BoolVar(&yes, "yes", false, "accept a name without a known login, or what cannot be checked")
	cmd.MarkFlagsMutuallyExclusive("accessor", "issuer")
	cmd.MarkFlagsMutuallyExclusive("accessor", "name")
	return cmd
}

// logOut ends the logins of the target that the user has named, which is the first, and then those of the others.
func logOut(ctx context.Context, a *cmdutil.App, targets []auth.LogoutTarget, sign signing.Signer) error {
	for i, target := range targets {
		s, err := auth.LogoutSetting(target, 0)
		if err == nil {
			err = putLogout(ctx, a, s, sign)
		}
		switch {
		case err != nil && i > 0:
			a.Note("logged out %v, but not yet %v: run this again", targets[0], target)
			return err
		case err != nil:
			return err
		case i > 0:
			a.Note("also logged out %v", target)
		}
	}
	return nil
}

// putLogout sends a first logout, and sends it again with the right revision if the cluster has earlier ones.
func putLogout(ctx context.Context, a *cmdutil.App, s *auth.Setting, sign signing.Signer) error {
	err := signing.SendConfirmed(ctx, a, s, sign)
	if e := dsv.AsError(err); e != nil && e.Code == dsv.CodeVersionMismatch && e.Need > 0 {
		s.Revision = uint64(e.Need)
		return signing.SendConfirmed(ctx, a, s, sign)
	}
	return err
}
