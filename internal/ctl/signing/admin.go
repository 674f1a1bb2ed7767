package signing

import (
	"bytes"
	"cmp"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// AdminFlag adds --admin-token-file to a command that an admin token signs.
func AdminFlag(a *cmdutil.App, cmd *cobra.Command) {
	cmd.Flags().StringVar(&a.AdminFile, "admin-token-file", "", "file with an admin token, which signs the change and is never sent (DSV_ADMIN_TOKEN_FILE)")
}

// AdminPath returns the admin token file that the flag, the environment or the context names, or "".
func AdminPath(a *cmdutil.App) string {
	return cmp.Or(a.AdminFile, a.Getenv("DSV_ADMIN_TOKEN_FILE"), contextAdminPath(a))
}

// contextAdminPath returns the context's admin token file. It returns "" if the user has named any credential, since
// the command must then act with that one alone.
func contextAdminPath(a *cmdutil.App) string {
	named := cmp.Or(a.Flags.TokenFile, a.Getenv("DSV_TOKEN"), a.Getenv("DSV_TOKEN_FILE"), a.Getenv("DSV_ADMIN_TOKEN"))
	if named != "" || a.NamesJWT() {
		return ""
	}
	return a.Settings.Context.AdminTokenFile
}

// adminToken returns the text of the admin token, and where it is from.
func adminToken(a *cmdutil.App) (from string, text dsv.Secret, err error) {
	if path := AdminPath(a); path != "" {
		text, err = a.ReadToken(path)
		return path, text, err
	}
	if a.AdoptedAdmin.Len() > 0 {
		return "the source of the token", dsv.SecretOf(bytes.Clone(a.AdoptedAdmin.Reveal())), nil
	}
	if given := a.Getenv("DSV_ADMIN_TOKEN"); given != "" {
		return "DSV_ADMIN_TOKEN", client.TokenOf([]byte(given)), nil
	}
	return "", text, cmdutil.Usage("this needs an admin token: give --admin-token-file, or set DSV_ADMIN_TOKEN_FILE")
}

// AsAdmin calls use with the admin token, and wipes the token afterwards.
func AsAdmin(a *cmdutil.App, use func(auth.Token) error) error {
	path, text, err := adminToken(a)
	if err != nil {
		return err
	}
	defer text.Wipe()
	t, err := auth.ParseToken(text.Reveal())
	if err != nil {
		return cmdutil.Usage(path + " does not hold a token. If it is an operator key, it must be a regular file with mode 0600")
	}
	defer t.Secret.Wipe()
	return use(t)
}

// Signer signs a setting for a scope.
type Signer func(scope string, s *auth.Setting)

// WithSigner calls use with a signer for the admin token. The file may hold an operator key instead, for a cluster
// whose admin tokens are lost. It reads a token once, since its file may be a pipe.
func WithSigner(a *cmdutil.App, use func(Signer) error) error {
	if key, err := setup.OperatorKey(AdminPath(a)); err == nil {
		defer clear(key)
		return use(func(scope string, s *auth.Setting) { auth.SignAs(auth.Operator, key, scope, s) })
	}
	return AsAdmin(a, func(admin auth.Token) error { return use(admin.Sign) })
}
