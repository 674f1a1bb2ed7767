package contextcmd

import (
	"cmp"
	"context"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/lookup"
	"github.com/dsvault/dsv/internal/ctl/oidc"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/ctl/run"
)

// loginRun is one run of dsvctl login.
type loginRun struct {
	app        *cmdutil.App
	method     oidc.SavedLogin // from the flags, and completed by chooseMethod
	device     bool
	port       uint16
	explain    bool
	printToken bool
	// offlineByDefault is set if the default scopes have brought an offline token.
	offlineByDefault bool
}

// NewLogin returns the command dsvctl login.
func NewLogin(a *cmdutil.App) *cobra.Command {
	l := &loginRun{app: a}
	cmd := &cobra.Command{
		Use: "login [ISSUER/BINDING]", Short: "Log in through your provider, or with a JWT", Args: cmdutil.Args(0, 1),
		Long: `Log in through your provider, or with a JWT.

The login is saved in ~/.local/state/dsv for later commands, and is renewed for
as long as the provider or the JWT's file allows. The provider is remembered. An
earlier saved login ends, as with dsvctl logout.

You get the roles of all bindings that admit you. To get only those of one
binding, name it as ISSUER/BINDING. That choice is remembered until you log in
with just ISSUER.

Programs do not need to run dsvctl login. Without a token, every command logs in
by itself, with the first of these:

  DSV_JWT, DSV_JWT_FILE        a JWT, as from GitLab's id_tokens, or its file
  the saved login
  a GitHub job's ID token      needs the permission id-token: write
  /var/run/secrets/dsv/token   a pod's projected service account token
  SPIFFE_ENDPOINT_SOCKET       a JWT-SVID from the Workload API

DSV_BINDING names the binding. DSV_AUDIENCE or the context names the cluster's
audience, which dsvctl init prints (default dsv). No node is asked for it.

With a fingerprint, the login goes through an end-to-end issuer, and no node sees
the JWT's signature or the token. Audience and client ID are then dsv-e2e by default,
and a pod's token is /var/run/secrets/dsv-e2e/token.`,
		Example: `  dsvctl login --provider https://login.example.com
  dsvctl login --device
  dsvctl login github/deploy --explain`,
		ValidArgsFunction: lookup.CompleteArgument(a, lookup.CompleteItemNames(auth.BindingType)),
		RunE: func(cmd *cobra.Command, list []string) error {
			if len(list) > 0 {
				l.method.Binding = list[0]
			}
			return l.run(cmd.Context())
		},
	}
	f := cmd.Flags()
	f.StringVar(&l.method.Provider.URL, "provider", "", "URL of your OpenID provider")
	f.StringVar(&l.method.Provider.ClientID, "client-id", "", "ID of DSV's application at the provider (default: the cluster's audience)")
	f.StringSliceVar(&l.method.Provider.Scopes, "scope", nil,
		"scopes besides openid (default: email, profile, groups and offline_access, as far as offered)")
	f.StringVar(&l.method.Provider.CAFile, "provider-ca", "", "file with the CA of the provider, PEM")
	f.BoolVar(&l.device, "device", false, "enter a code on another device, in place of a browser on this one")
	f.Uint16Var(&l.port, "port", 8250, "port of the redirect URI http://127.0.0.1:PORT/oidc/callback; 0 for any")
	f.StringVar(&l.method.JWTFile, "jwt-file", "", "log in with the JWT in this file")
	f.BoolVar(&l.explain, "explain", false, "show the JWT's claims and every reason for a refusal; save nothing")
	f.BoolVar(&l.printToken, "print-token", false, "print the token, as for VAULT_TOKEN; save nothing")
	cmd.MarkFlagsMutuallyExclusive("jwt-file", "provider")
	cmd.MarkFlagsMutuallyExclusive("jwt-file", "device")
	cmd.MarkFlagsMutuallyExclusive("explain", "print-token")
	return cmd
}

func (l *loginRun) run(ctx context.Context) error {
	overridden := l.app.Settings.HasToken() || l.app.NamesJWT()
	l.app.Settings.DropCredentials()
	l.app.Settings.LogsIn = true
	c, err := l.app.Client()
	if err != nil {
		return err
	}
	l.chooseMethod()
	jwt, err := l.jwt(ctx)
	if err != nil {
		return err
	}
	defer jwt.Wipe()
	login, err := c.Login(ctx, (&client.AutoLogin{Binding: l.method.Binding}).Request(jwt))
	switch {
	case l.explain:
		return explainLogin(l.app, jwt, login, err)
	case err != nil:
		return err
	case l.printToken:
		return l.app.Write(append(login.Token.Reveal(), '\n'))
	}

	// A job's login is not saved: the next job on the same machine would find it.
	if l.method.JWTFile != "" || l.method.Provider.URL != "" {
		l.method.Only = l.app.Settings.Context.Addr
		replaced, err := l.app.SavedLogins().Save(ctx, l.method, login)
		if err != nil {
			return err
		}
		l.revokeReplaced(ctx, replaced)
		if l.offlineByDefault {
			l.app.Note("note: this login has the scope offline_access, so it can outlast your session at the provider. End it with dsvctl logout")
		}
		if overridden {
			l.app.Note("note: other commands will ignore this login, because a token or JWT is configured: " +
				"unset DSV_TOKEN, DSV_TOKEN_FILE, DSV_JWT, DSV_JWT_FILE and token_file, and use a context without a token file")
		}
	}
	return l.app.Print(login, func(w io.Writer) { output.Row(w, "logged in "+describeLogin(login)) })
}

// revokeReplaced revokes the login that a new one has replaced. A failure is only a warning, since the new login works.
func (l *loginRun) revokeReplaced(ctx context.Context, old oidc.SavedLogin) {
	ctx, cancel := context.WithTimeout(ctx, client.DefaultAttemptTimeout)
	defer cancel()
	if old.Token != "" && old.Login.Expires.After(time.Now()) {
		own := *l.app
		own.Settings.Token = dsv.SecretOf([]byte(old.Token))
		if old.Only != nil && !old.Only.Covers(own.Settings.Addr) {
			own.Settings.Addr = old.Only
		}
		c, err := own.Client()
		if err == nil {
			err = c.RevokeSelf(ctx)
		}
		if err != nil && dsv.KindOf(err) != dsv.KindUnauthenticated {
			l.app.Note("WARNING: the earlier login is not revoked, so a copy of its token works until %s: %v", output.FormatTime(old.Login.Expires), err)
		}
	}
	if err := l.app.SavedLogins().RevokeRefreshToken(ctx, old); err != nil {
		l.app.Note("WARNING: while ending the earlier login: %v", err)
	}
}

func describeLogin(l dsv.Login) string {
	paths := lists.Map(l.Bindings, func(name string) string { return auth.BindingPath(l.Issuer, name) })
	roles := "the role " + l.Role
	if len(l.Roles) > 1 {
		roles = "the roles " + strings.Join(l.Roles, ", ")
	}
	return "as " + l.Name + " through " + strings.Join(paths, " and ") + ", with " + roles + " until " + output.FormatTime(l.Expires)
}

// chooseMethod takes what the flags leave open from the configuration, and then from the last login. The provider never
// comes from a node, which could send users to a fake one, or have them fetch an ID token for another application.
func (l *loginRun) chooseMethod() {
	method := &l.method
	method.Binding = cmp.Or(method.Binding, l.app.Settings.Login.Binding)
	interactive := method.Provider.URL != "" || l.device
	if method.JWTFile != "" || l.app.NamesJWT() && !interactive {
		return
	}
	last, _ := l.app.SavedLogins().Load()
	p := &method.Provider
	if l.app.Settings.Context.Name == "" { // The provider of config.yaml may be that of another cluster.
		p.URL = cmp.Or(p.URL, l.app.Settings.Login.Provider.URL)
	}
	p.URL = cmp.Or(p.URL, last.Provider.URL)
	if l.app.Settings.Fingerprint != "" && p.URL != "" { // The client ID of config.yaml is that of the ordinary mode.
		if p.URL == last.Provider.URL {
			p.ClientID = cmp.Or(p.ClientID, last.Provider.ClientID)
		}
		p.ClientID = cmp.Or(p.ClientID, l.app.Settings.DefaultClientID())
	}
	for _, known := range []oidc.Config{l.app.Settings.Login.Provider, last.Provider} {
		if known.URL != p.URL {
			continue
		}
		p.ClientID = cmp.Or(p.ClientID, known.ClientID)
		if l.app.Settings.Fingerprint == "" || known.ClientID == p.ClientID {
			p.ClientSecret = cmp.Or(p.ClientSecret, known.ClientSecret)
		}
		p.CAFile = cmp.Or(p.CAFile, known.CAFile)
		if p.Scopes == nil {
			p.Scopes = known.Scopes
		}
	}
	if p.URL == last.Provider.URL {
		method.Binding = cmp.Or(method.Binding, last.Binding)
		method.JWTFile = last.JWTFile
	}
}

// chooseProvider returns the provider at which an interactive dsvctl login would log in. given is what the flags name.
func chooseProvider(a *cmdutil.App, given oidc.Config) oidc.Config {
	l := loginRun{app: a, method: oidc.SavedLogin{Provider: given}, device: true}
	l.chooseMethod()
	return l.method.Provider
}

// jwt gets the JWT by the chosen method.
func (l *loginRun) jwt(ctx context.Context) (dsv.Secret, error) {
	if l.method.Provider.URL != "" {
		return client.JWTSource(l.loginAtProvider).Fetch(ctx)
	}
	source := l.app.WorkloadJWT()
	if l.method.JWTFile != "" {
		source = client.JWTFile(l.method.JWTFile)
	}
	if source == nil || l.device {
		return dsv.Secret{}, cmdutil.Usage("there is nothing to log in with: give --provider or --jwt-file. " +
			"For jobs and pods, see dsvctl login --help")
	}
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(l.app.Settings.Timeout, client.DefaultTimeout))
	defer cancel()
	return source.Fetch(ctx)
}

// loginAtProvider takes the user through the browser flow or the device flow.
func (l *loginRun) loginAtProvider(ctx context.Context) (dsv.Secret, error) {
	l.method.Provider.ClientID = cmp.Or(l.method.Provider.ClientID, l.app.Settings.DefaultClientID())
	provider, err := oidc.Discover(ctx, l.method.Provider)
	if err != nil {
		return dsv.Secret{}, err
	}
	if !l.explain && !l.printToken {
		l.app.SavedLogins().RevokeBeforeLogin(ctx, l.method.Provider.URL)
	}
	l.app.Waiting.Stop() // From here on, the command waits for the user.
	var tokens oidc.Tokens
	if l.device {
		tokens, err = provider.Device(ctx, func(url, code string) {
			l.app.Note("On any device, open\n  %s\nand enter the code %s", url, code)
		})
	} else {
		tokens, err = provider.Browser(ctx, l.port, l.openBrowser)
	}
	l.method.RefreshToken = tokens.Refresh
	l.offlineByDefault = tokens.Refresh != "" && l.method.Provider.Scopes == nil && provider.OfflineAccess()
	return dsv.SecretOf([]byte(tokens.ID)), err
}

func (l *loginRun) openBrowser(url string) {
	l.app.Note("Log in at\n  %s\nIf this machine has no browser, use dsvctl login --device", url)
	run.OpenBrowser(l.app.Getenv, url)
}
