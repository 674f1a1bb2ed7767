package cmdutil

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/url"
	"os"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/spiffe"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/oidc"
)

// loginOptions are the keys of the configuration file that say how to log in.
type loginOptions struct {
	Binding  string      `yaml:"binding"`
	Audience string      `yaml:"audience"`
	Provider oidc.Config `yaml:"provider"`
}

// loadLogin works out how a command without a token logs in: with a JWT that a variable names, as dsvctl login has
// saved it, or with the JWT of the job, pod or SPIFFE workload that it runs in.
func loadLogin(a *App, file loginOptions) {
	s := &a.Settings
	s.Fingerprint = cmp.Or(a.Getenv("DSV_FINGERPRINT"), s.Context.Fingerprint)
	if s.Fingerprint != "" { // The binding and the audience of config.yaml are those of the ordinary mode.
		file = loginOptions{Provider: file.Provider}
	}
	s.Login = loginOptions{
		Binding:  cmp.Or(a.Getenv("DSV_BINDING"), file.Binding),
		Audience: cmp.Or(a.Getenv("DSV_AUDIENCE"), file.Audience),
		Provider: file.Provider,
	}
	if s.Fingerprint != "" {
		s.Login.Audience = dsv.EndToEndAudienceFor(s.Login.Audience)
	}
	if s.HasToken() {
		return
	}
	if saved := a.SavedLogins(); !a.NamesJWT() {
		if login, found := saved.Load(); found {
			s.AutoLogin = saved.AutoLogin(login.ForBinding(a.Getenv("DSV_BINDING")))
			return
		}
	}
	if jwt := a.WorkloadJWT(); jwt != nil {
		s.AutoLogin = &client.AutoLogin{JWT: jwt, Binding: s.Login.Binding}
	}
}

// SavedLogins returns the file in which dsvctl login keeps the login for this cluster and mode.
func (a *App) SavedLogins() oidc.LoginFile {
	if a.Settings.Context.Name != "" { // Its login also counts if --addr picks one of its nodes.
		return oidc.LoginFileFor(a.Settings.Context.Addr, a.Getenv, a.Note).InMode(a.Settings.Fingerprint)
	}
	return oidc.LoginFileFor(a.Settings.Addr, a.Getenv, a.Note).InMode(a.Settings.Fingerprint)
}

// HasToken reports whether a token or a token file is set.
func (s *Settings) HasToken() bool { return s.Token.Len() > 0 || s.TokenFile != "" }

// hasShortLivedToken reports whether the token that is set is that of a login, or a child.
func (s *Settings) hasShortLivedToken() bool {
	token := s.Token
	if info, err := os.Stat(s.TokenFile); err == nil && info.Mode().IsRegular() { // A pipe cannot be read again.
		text, _ := textfile.ReadBytes(s.TokenFile, textfile.MaxSize)
		defer clear(text)
		token = client.TokenOf(text)
	}
	signer, err := auth.ParseSigner("", token.Reveal())
	return err == nil && signer.Chain != nil
}

// DefaultClientID returns the ID that the mode's application has at a provider, unless another is named.
func (s *Settings) DefaultClientID() string {
	switch {
	case s.Fingerprint != "":
		return dsv.EndToEndAudience
	case dsv.IsClusterAudience(s.Login.Audience):
		return s.Login.Audience
	}
	return client.DefaultAudience
}

// NamesJWT reports whether a variable names a JWT to log in with.
func (a *App) NamesJWT() bool { return a.Getenv("DSV_JWT") != "" || a.Getenv("DSV_JWT_FILE") != "" }

// WorkloadJWT returns the source of JWTs that the environment offers, or nil.
func (a *App) WorkloadJWT() client.JWTSource {
	find := client.JWTFromEnv
	if a.Settings.Fingerprint != "" {
		find = client.EndToEndJWTFromEnv
	}
	source := find(a.Getenv, a.Settings.Login.Audience)
	if agent := a.Getenv("SPIFFE_ENDPOINT_SOCKET"); source == nil && agent != "" {
		return a.agentJWT(agent)
	}
	return source
}

// agentJWT returns the JWTs of a SPIFFE agent. It says why it waits for one whose socket is missing.
func (a *App) agentJWT(address string) client.JWTSource {
	source := spiffe.JWT(address, a.Settings.Login.Audience)
	return func(ctx context.Context) (dsv.Secret, error) {
		if socket, err := url.Parse(address); err == nil && socket.Scheme == "unix" {
			if _, err := os.Stat(socket.Path); errors.Is(err, fs.ErrNotExist) {
				a.Note("waiting for the SPIFFE agent, whose socket %s does not exist yet", socket.Path)
			}
		}
		return source(ctx)
	}
}
