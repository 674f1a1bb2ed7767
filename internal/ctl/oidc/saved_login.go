package oidc

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/disk"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/base/userdir"
	"github.com/dsvault/dsv/internal/ctl/contexts"
	"github.com/dsvault/dsv/internal/ctl/outfile"
)

// SavedLogin is what dsvctl login keeps for one cluster: the token, and what is needed to get the next one.
type SavedLogin struct {
	Addr         []string  `json:"addr"`
	Binding      string    `json:"binding,omitempty"`
	JWTFile      string    `json:"jwt_file,omitempty"`
	Provider     Config    `json:"provider,omitzero"`
	RefreshToken string    `json:"refresh_token,omitempty"`
	Token        string    `json:"token,omitempty"` // "" after dsvctl logout
	Login        dsv.Login `json:"login"`

	// Only has the addresses of the context in which the login was made, if any. Its tokens go to no others.
	Only contexts.Addrs `json:"only,omitempty"`
}

func (s *SavedLogin) setLogin(login dsv.Login) {
	s.Login = login
	s.Token = string(login.Token.Reveal())
}

// LoginFile is the file of saved logins, as far as it concerns one cluster.
type LoginFile struct {
	path string // "" if the user has no home directory
	addr []string
	note func(format string, args ...any)
}

// LoginFileFor returns the file for the cluster at these addresses.
// It lies in $XDG_STATE_HOME, and not beside the configuration file, which users copy and publish. note gets the warnings.
func LoginFileFor(addr []string, getenv func(string) string, note func(format string, args ...any)) LoginFile {
	return LoginFile{path: userdir.State(getenv, "logins.json"), addr: addr, note: note}
}

// InMode returns the file for a client with a fingerprint, or with "" for none. End-to-end logins have a file of their
// own, from which no command of the ordinary mode and no earlier release could send a JWT to a gateway.
func (f LoginFile) InMode(fingerprint string) LoginFile {
	if fingerprint != "" && f.path != "" {
		f.path = filepath.Join(filepath.Dir(f.path), "logins-end-to-end.json")
	}
	return f
}

// read returns the logins of all clusters, and the index of this cluster's entry, which it appends if there was none.
// A login belongs to this cluster if they have an address in common.
func (f LoginFile) read() (all []SavedLogin, own int) {
	text, err := textfile.ReadBytes(f.path, textfile.MaxSize)
	if err == nil {
		err = json.Unmarshal(text, &all)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		f.note("warning: %s is ignored, and dsvctl login replaces it: %v", f.path, err)
		all = nil
	}
	for i, saved := range all {
		if slices.ContainsFunc(saved.Addr, func(addr string) bool { return slices.Contains(f.addr, addr) }) {
			return all, i
		}
	}
	return append(all, SavedLogin{Addr: f.addr}), len(all)
}

// Load returns the cluster's entry, and whether somebody is logged in at these addresses.
func (f LoginFile) Load() (SavedLogin, bool) {
	all, own := f.read()
	saved := all[own]
	if saved.Only != nil && !saved.Only.Covers(f.addr) {
		f.note("note: the saved login is only for %s: other addresses need a new dsvctl login", strings.Join(saved.Only, ","))
		return saved, false
	}
	return saved, saved.Token != ""
}

// Save replaces the cluster's entry by a new login. entry says how that login was obtained.
// Save returns the old entry so that its tokens can be revoked, without a refresh token that is still in use.
func (f LoginFile) Save(ctx context.Context, entry SavedLogin, login dsv.Login) (replaced SavedLogin, err error) {
	entry.Addr = f.addr
	entry.JWTFile = persistentPath(entry.JWTFile)
	entry.Provider.CAFile = persistentPath(entry.Provider.CAFile)
	entry.setLogin(login)
	err = f.update(ctx, func(saved *SavedLogin) error {
		replaced = *saved
		*saved = entry
		return nil
	})
	if replaced.RefreshToken == entry.RefreshToken {
		replaced.RefreshToken = ""
	}
	return replaced, err
}

// RevokeBeforeLogin revokes the saved refresh token if it belongs to provider, and keeps it if that fails. Call it
// before a new login at that provider: revoking a refresh token may terminate the whole session there, including a
// login that was just made.
func (f LoginFile) RevokeBeforeLogin(ctx context.Context, provider string) {
	if all, own := f.read(); all[own].RefreshToken == "" || all[own].Provider.URL != provider {
		return
	}
	_ = f.update(ctx, func(saved *SavedLogin) error { // After a failure, Save returns the token for another attempt.
		err := Revoke(ctx, saved.Provider, saved.RefreshToken)
		saved.RefreshToken = ""
		return err
	})
}

// SetFirstProvider saves the provider for the first login at a cluster, and reports whether it has. It changes no entry
// that has a login or a provider.
func (f LoginFile) SetFirstProvider(ctx context.Context, provider Config) (isSet bool) {
	err := f.update(ctx, func(saved *SavedLogin) error {
		if isSet = saved.Token == "" && saved.Provider.URL == ""; isSet {
			saved.Provider = provider
		}
		return nil
	})
	if err != nil {
		f.note("warning: the provider was not saved: %v", err)
	}
	return isSet && err == nil
}

// persistentPath returns the path by which a later command finds a file, or "" for a pipe, standard input and the like.
func persistentPath(name string) string {
	info, err := os.Stat(name)
	if _, ofProcess, _ := outfile.Resolve(name); err != nil || !info.Mode().IsRegular() || ofProcess {
		return ""
	}
	return disk.Abs(name)
}

// Forget removes the cluster's login and its tokens, and returns them for their revocation. The provider stays, for
// the next login.
func (f LoginFile) Forget(ctx context.Context) (last SavedLogin, err error) {
	err = f.update(ctx, func(saved *SavedLogin) error {
		last = *saved
		*saved = SavedLogin{Addr: saved.Addr, Provider: saved.Provider}
		return nil
	})
	return last, err
}

// RevokeRefreshToken revokes the refresh token of a forgotten login, if it has one.
// If the provider has no way to do that, it only warns.
func (f LoginFile) RevokeRefreshToken(ctx context.Context, last SavedLogin) error {
	if last.RefreshToken == "" {
		return nil
	}
	const advice = "A copy of it can log in until you end that session at the provider"
	err := Revoke(ctx, last.Provider, last.RefreshToken)
	switch {
	case errors.Is(err, ErrNoRevocation):
		f.note("warning: the refresh token was removed from this machine, but %v. %s", err, advice)
	case err != nil:
		return fmt.Errorf("the refresh token was removed from this machine, but not revoked: %w. %s", err, advice)
	}
	return nil
}

// update changes the cluster's entry under a lock. After an error the file is unchanged.
func (f LoginFile) update(ctx context.Context, change func(*SavedLogin) error) error {
	if f.path == "" {
		return errors.New("there is no place to save the login: set HOME, or use --print-token")
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	unlock, err := disk.AwaitLock(ctx, f.path+".lock")
	if err != nil {
		return fmt.Errorf("%s: %w", f.path, err)
	}
	defer func() { _ = unlock() }()

	all, own := f.read()
	if err := change(&all[own]); err != nil {
		return err
	}
	text, err := json.MarshalIndent(all, "", "  ")
	if err != nil {
		return err
	}
	return disk.WritePrivate(f.path, text)
}

// AutoLogin returns a client.AutoLogin that resumes a saved login, and saves each new token.
func (f LoginFile) AutoLogin(saved SavedLogin) *client.AutoLogin {
	auto := &client.AutoLogin{
		JWT:      func(ctx context.Context) (dsv.Secret, error) { return f.refresh(ctx, saved.Binding) },
		Binding:  saved.Binding,
		Resume:   saved.Login,
		LoggedIn: func(login dsv.Login) { f.saveRenewed(login, saved.Binding) },
	}
	auto.Resume.Token = dsv.SecretOf([]byte(saved.Token))
	if saved.JWTFile != "" {
		auto.JWT = client.JWTFile(saved.JWTFile)
	}
	return auto
}

// saveRenewed saves a login that a command has requested for a binding, unless the saved login is for another binding.
func (f LoginFile) saveRenewed(login dsv.Login, binding string) {
	ctx, cancel := context.WithTimeout(context.Background(), client.DefaultAttemptTimeout)
	defer cancel()
	err := f.update(ctx, func(saved *SavedLogin) error {
		// The user may have logged out meanwhile, or logged in as somebody else.
		if saved.Login.Name == login.Name && saved.Login.Issuer == login.Issuer && saved.matchesBinding(binding) {
			saved.setLogin(login)
		}
		return nil
	})
	if err != nil {
		f.note("warning: the new token was not saved: %v", err)
	}
}

var errOtherBinding = errors.New("but the saved login used another binding, and the provider gave no refresh token for a second login")

// refresh gets a user's next ID token.
// It holds the file's lock, because a provider may terminate the whole session if a refresh token is used twice.
func (f LoginFile) refresh(ctx context.Context, binding string) (dsv.Secret, error) {
	var tokens Tokens
	err := f.update(ctx, func(saved *SavedLogin) error {
		if saved.RefreshToken == "" && saved.Token != "" && !saved.matchesBinding(binding) {
			return errOtherBinding
		}
		if saved.RefreshToken == "" {
			return errors.New("the saved login has ended")
		}
		provider, err := Discover(ctx, saved.Provider)
		if err != nil {
			return err
		}
		tokens, err = provider.Refresh(ctx, saved.RefreshToken)
		saved.RefreshToken = tokens.Refresh
		return err
	})
	if errors.Is(err, errOtherBinding) {
		return dsv.Secret{}, fmt.Errorf("DSV_BINDING is %s, %w: unset it, run dsvctl login %[1]s, "+
			"or log in with --scope email,groups,offline_access", binding, err)
	}
	if err != nil {
		return dsv.Secret{}, fmt.Errorf("%w; run dsvctl login", err)
	}
	return dsv.SecretOf([]byte(tokens.ID)), nil
}

// ForBinding returns the saved login for a command that may request a binding, as ISSUER/NAME or ISSUER. The saved
// token is left out if it has the rights of another binding.
func (s SavedLogin) ForBinding(binding string) SavedLogin {
	if binding == "" || binding == s.Login.Issuer {
		return s
	}
	if !s.matchesBinding(binding) {
		s.setLogin(dsv.Login{})
	}
	s.Binding = binding
	return s
}

// matchesBinding reports whether the saved token is right for a login that requests a binding, or none with "".
func (s SavedLogin) matchesBinding(binding string) bool {
	isOnlyOne := len(s.Login.Bindings) <= 1 && binding == auth.BindingPath(s.Login.Issuer, s.Login.Binding)
	return binding == s.Binding || isOnlyOne
}
