package main

import (
	"cmp"
	"os"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/spiffe"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/cli/oidc"
	"github.com/dsvault/dsv/internal/cli/savedlogin"
)

// loginOptions are the keys of the configuration file that say how to log in.
type loginOptions struct {
	Binding  string      `yaml:"binding"`
	Audience string      `yaml:"audience"`
	Provider oidc.Config `yaml:"provider"`
}

// loadLogin works out how a command without a token logs in: with a JWT that a variable names, as dsvctl login has
// saved it, or with the JWT of the job, pod or SPIFFE workload that it runs in.
func (a *app) loadLogin(file loginOptions) {
	s := &a.set
	s.fingerprint = cmp.Or(a.getenv("DSV_FINGERPRINT"), s.context.Fingerprint)
	if s.fingerprint != "" { // The binding and the audience of config.yaml are those of the ordinary mode.
		file = loginOptions{Audience: dsv.EndToEndAudience, Provider: file.Provider}
	}
	s.Login = loginOptions{
		Binding:  cmp.Or(a.getenv("DSV_BINDING"), file.Binding),
		Audience: cmp.Or(a.getenv("DSV_AUDIENCE"), file.Audience),
		Provider: file.Provider,
	}
	if s.hasToken() {
		return
	}
	if saved := a.savedLogins(); !a.namesJWT() {
		if login, found := saved.Load(); found {
			s.autoLogin = saved.AutoLogin(login.Through(a.getenv("DSV_BINDING")))
			return
		}
	}
	if jwt := a.workloadJWT(); jwt != nil {
		s.autoLogin = &client.AutoLogin{JWT: jwt, Binding: s.Login.Binding}
	}
}

func (a *app) savedLogins() savedlogin.File {
	if a.set.context.Name != "" { // Its login also counts if --addr picks one of its nodes.
		return savedlogin.For(a.set.context.Addr, a.getenv, a.note).InMode(a.set.fingerprint)
	}
	return savedlogin.For(a.set.Addr, a.getenv, a.note).InMode(a.set.fingerprint)
}

func (s *settings) hasToken() bool { return s.token.Len() > 0 || s.TokenFile != "" }

// hasShortLivedToken reports whether the token that is set is that of a login, or a child.
func (s *settings) hasShortLivedToken() bool {
	token := s.token
	if info, err := os.Stat(s.TokenFile); err == nil && info.Mode().IsRegular() { // A pipe cannot be read again.
		text, _ := textfile.ReadBytes(s.TokenFile, textfile.MaxSize)
		defer clear(text)
		token = client.TokenOf(text)
	}
	signer, err := auth.ParseSigner("", token.Reveal())
	return err == nil && signer.Chain != nil
}

// defaultClientID returns the ID that the mode's application has at a provider, unless another is named.
func (s *settings) defaultClientID() string {
	if s.fingerprint != "" {
		return dsv.EndToEndAudience
	}
	return client.DefaultAudience
}

func (a *app) namesJWT() bool { return a.getenv("DSV_JWT") != "" || a.getenv("DSV_JWT_FILE") != "" }

// workloadJWT returns the source of JWTs that the environment offers, or nil.
func (a *app) workloadJWT() client.JWTSource {
	find := client.JWTFromEnv
	if a.set.fingerprint != "" {
		find = client.EndToEndJWTFromEnv
	}
	source := find(a.getenv, a.set.Login.Audience)
	if agent := a.getenv("SPIFFE_ENDPOINT_SOCKET"); source == nil && agent != "" {
		return spiffe.JWT(agent, a.set.Login.Audience)
	}
	return source
}
