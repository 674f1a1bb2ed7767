package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/google/renameio/v2"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/disk"
	"github.com/dsvault/dsv/internal/oidc"
	"github.com/dsvault/dsv/internal/sleep"
)

// savedLogin is what dsvctl login keeps for one cluster: the token, and the way to the next one.
type savedLogin struct {
	Addr         []string    `json:"addr"`
	Binding      string      `json:"binding,omitempty"`
	JWTFile      string      `json:"jwt_file,omitempty"`
	Provider     oidc.Config `json:"provider,omitzero"`
	RefreshToken string      `json:"refresh_token,omitempty"`
	Token        string      `json:"token,omitempty"` // "" after dsvctl logout
	Login        dsv.Login   `json:"login"`
}

func (s *savedLogin) setLogin(login dsv.Login) {
	s.Login = login
	s.Token = string(login.Token.Reveal())
}

// savedLogins is the file of saved logins, as far as it concerns one cluster.
type savedLogins struct {
	path string // "" if the user has no home directory
	addr []string
	note func(format string, list ...any)
}

// savedLogins lie in $XDG_STATE_HOME, and not beside the configuration file, which people copy and publish.
func (a *app) savedLogins() savedLogins {
	f := savedLogins{addr: a.set.Addr, note: a.note}
	if dir := a.getenv("XDG_STATE_HOME"); filepath.IsAbs(dir) {
		f.path = filepath.Join(dir, "dsv", "logins.json")
	} else if home := a.getenv("HOME"); home != "" {
		f.path = filepath.Join(home, ".local", "state", "dsv", "logins.json")
	}
	return f
}

// read returns the logins of all clusters, and the index of this one's, which is new if there was none. A login
// belongs to this cluster if they have an address in common.
func (f savedLogins) read() (all []savedLogin, own int) {
	text, err := os.ReadFile(f.path)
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
	return append(all, savedLogin{Addr: f.addr}), len(all)
}

// load returns the cluster's entry, and whether somebody is logged in.
func (f savedLogins) load() (savedLogin, bool) {
	all, own := f.read()
	return all[own], all[own].Token != ""
}

// update changes the cluster's entry, while other processes wait. After an error the file is as before.
func (f savedLogins) update(ctx context.Context, change func(*savedLogin) error) error {
	if f.path == "" {
		return errors.New("there is no place to save the login: set HOME, or use --print-token")
	}
	if err := os.MkdirAll(filepath.Dir(f.path), 0o700); err != nil {
		return err
	}
	unlock, err := disk.Lock(f.path + ".lock")
	for errors.Is(err, disk.ErrInUse) && sleep.For(ctx, 20*time.Millisecond) {
		unlock, err = disk.Lock(f.path + ".lock")
	}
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
	return renameio.WriteFile(f.path, text, 0o600, renameio.WithTempDir(filepath.Dir(f.path)))
}

// autoLogin goes on with a saved login, and saves the tokens that follow it.
func (f savedLogins) autoLogin(saved savedLogin) *client.AutoLogin {
	auto := &client.AutoLogin{JWT: f.refresh, Binding: saved.Binding, Resume: saved.Login, LoggedIn: f.saveRenewed}
	auto.Resume.Token = dsv.SecretOf([]byte(saved.Token))
	if saved.JWTFile != "" {
		auto.JWT = client.JWTFile(saved.JWTFile)
	}
	return auto
}

func (f savedLogins) saveRenewed(login dsv.Login) {
	ctx, cancel := context.WithTimeout(context.Background(), client.DefaultAttemptTimeout)
	defer cancel()
	err := f.update(ctx, func(saved *savedLogin) error {
		// The user may have logged out meanwhile, or in as another.
		if saved.Login.Name == login.Name && saved.Login.Binding == login.Binding {
			saved.setLogin(login)
		}
		return nil
	})
	if err != nil {
		f.note("warning: the new token was not saved: %v", err)
	}
}

// refresh gets a person's next ID token. It holds the file's lock, because a provider may end the whole session if a
// refresh token is used twice.
func (f savedLogins) refresh(ctx context.Context) (dsv.Secret, error) {
	var tokens oidc.Tokens
	err := f.update(ctx, func(saved *savedLogin) error {
		if saved.RefreshToken == "" {
			return errors.New("the saved login has ended")
		}
		provider, err := oidc.Discover(ctx, saved.Provider)
		if err != nil {
			return err
		}
		tokens, err = provider.Refresh(ctx, saved.RefreshToken)
		saved.RefreshToken = tokens.Refresh
		return err
	})
	if err != nil {
		return dsv.Secret{}, fmt.Errorf("%w; run dsvctl login", err)
	}
	return dsv.SecretOf([]byte(tokens.ID)), nil
}
