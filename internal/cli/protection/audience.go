package protection

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/contexts"
	"github.com/dsvault/dsv/internal/jwt"
)

// Login is [client.Client.Login], but gives no gateway a JWT like one that has logged in end to end.
func (m *Memory) Login(ctx context.Context, c *client.Client, r dsv.LoginRequest) (dsv.Login, error) {
	audience := customAudience(r.JWT)
	if err := m.checkAudience(audience); err != nil {
		return dsv.Login{}, err
	}
	login, err := c.Login(ctx, r)
	if err == nil {
		m.learnAudience(audience)
	}
	return login, err
}

// Guard returns a copy of auto whose logins are like those of [Memory.Login], or nil for nil.
func (m *Memory) Guard(auto *client.AutoLogin) *client.AutoLogin {
	if auto == nil {
		return nil
	}
	var audience contexts.Audience // A client makes one login at a time.
	guarded := *auto
	guarded.JWT = func(ctx context.Context) (dsv.Secret, error) {
		text, err := auto.JWT(ctx)
		if err != nil {
			return text, err
		}
		audience = customAudience(text)
		if err := m.checkAudience(audience); err != nil {
			text.Wipe()
			return dsv.Secret{}, err
		}
		return text, nil
	}
	guarded.LoggedIn = func(login dsv.Login) {
		m.learnAudience(audience)
		if auto.LoggedIn != nil {
			auto.LoggedIn(login)
		}
	}
	return &guarded
}

// customAudience returns the sole audience of a JWT. It is zero for the defaults, whose mode every client knows.
func customAudience(text dsv.Secret) contexts.Audience {
	t, signature, err := jwt.Parse(text.Reveal())
	if err != nil {
		return contexts.Audience{}
	}
	signature.Wipe()
	names := auth.ClaimValues(t.Claims, "aud")
	if len(names) != 1 || names[0] == client.DefaultAudience || names[0] == dsv.EndToEndAudience {
		return contexts.Audience{}
	}
	audience := contexts.Audience{Name: names[0]}
	if issuers := auth.ClaimValues(t.Claims, "iss"); len(issuers) > 0 {
		audience.Issuer = issuers[0]
	}
	return audience
}

func (m *Memory) checkAudience(audience contexts.Audience) error {
	if audience.Name == "" || m.Fingerprint != "" {
		return nil
	}
	known, err := m.File.EndToEndAudiences()
	if err != nil && m.Asks { // A faulty file does not stop a command that uses no context.
		return err
	}
	if !slices.Contains(known, audience) {
		return nil
	}
	return dsv.Invalid("jwt", fmt.Sprintf("has the audience %q of an end-to-end login, so it was not sent: use an end-to-end context. "+
		"If that issuer is gone, delete %s", audience.Name, m.File.LearnedPath()))
}

func (m *Memory) learnAudience(audience contexts.Audience) {
	if audience.Name == "" || m.Fingerprint == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), lockWait)
	defer cancel()
	_ = m.File.LearnAudience(ctx, m.Addr, audience) // A context in a read-only directory still logs in.
}
