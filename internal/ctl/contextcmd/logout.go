package contextcmd

import (
	"context"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/output"
)

// NewLogout returns the command dsvctl logout.
func NewLogout(a *cmdutil.App) *cobra.Command {
	return &cobra.Command{
		Use: "logout", Short: "Forget the saved login, and revoke its token", Args: cmdutil.Args(0, 0),
		Example: "  dsvctl logout",
		Long: `Forget the saved login, and revoke its token and the provider's refresh token.
An administrator ends the logins of somebody else with dsvctl access logout.`,
		RunE: func(cmd *cobra.Command, _ []string) error { return logout(cmd.Context(), a) },
	}
}

func logout(ctx context.Context, a *cmdutil.App) error {
	last, found := a.SavedLogins().Load()
	a.Settings.DropCredentials()
	a.Settings.LogsIn = true
	a.Settings.Token = dsv.SecretOf([]byte(last.Token))
	c, err := a.Client()
	if err != nil {
		return err
	}
	if !found {
		a.Note("no login is saved for %s", strings.Join(a.Settings.Addr, ","))
		return a.PrintOr(map[string]string{"logged_out": ""}, "")
	}
	forgotten, err := a.SavedLogins().Forget(ctx)
	if err != nil {
		return err
	}
	atProvider := a.SavedLogins().RevokeRefreshToken(ctx, forgotten)
	if err := c.RevokeSelf(ctx); err != nil && dsv.KindOf(err) != dsv.KindUnauthenticated {
		a.Note("the login was removed from this machine, but a copy of its token would work until %s", output.FormatTime(last.Login.Expires))
		if atProvider != nil {
			a.Note("%v", atProvider)
		}
		return err
	}
	if atProvider != nil {
		return atProvider
	}
	return a.Print(map[string]string{"logged_out": last.Login.Name}, func(w io.Writer) { output.Row(w, "logged out "+last.Login.Name) })
}
