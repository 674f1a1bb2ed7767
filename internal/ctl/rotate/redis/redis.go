// Package redis rotates the password of a user of Redis or Valkey. The user has two passwords at a time, and an
// administrator sets them on each server, since replicas get no ACLs.
package redis

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"

	client "github.com/gomodule/redigo/redis"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

const (
	defaultPort = 6379
	defaultUser = "default"
	maxNameLen  = 256

	noSuchPassword = "does not exist" // in the error for a rule that removes an unknown password
)

// Target is the key redis or valkey of a rotation file.
type Target struct {
	target.Server `yaml:",inline"`
	User          string `yaml:"user"`
	Admin         string `yaml:"admin"`
	// AdminPasswordFile is local, since the node that serves a read sees the value.
	AdminPasswordFile string `yaml:"admin_password_file"`
	// ConfigRewrite lets a server without an aclfile rewrite its configuration. If nil, only a legacy setup does.
	ConfigRewrite *bool `yaml:"config_rewrite"`
}

// Complete checks the keys and fills in their defaults.
func (t *Target) Complete(dir string) error {
	t.Admin = cmp.Or(t.Admin, defaultUser)
	t.AdminPasswordFile = target.InDir(dir, t.AdminPasswordFile)
	switch {
	case strings.ContainsAny(t.User, ` "'`):
		return dsv.Invalid("user", "has a space or a quote, which would keep the server from loading its saved users at its next start")
	case t.User == t.Admin:
		return dsv.Invalid("user", "is also the admin, so a rotation would invalidate the admin's password in the file: name another admin")
	case t.AdminPasswordFile == "":
		return dsv.Invalid("admin_password_file", "is missing")
	}
	if err := target.CheckName("user", t.User, maxNameLen); err != nil {
		return err
	}
	return t.Server.Complete(dir, defaultPort)
}

// Users implements target.Target.
func (t *Target) Users() []string { return []string{t.User} }

// hasErrorText reports whether err is a reply of the server that contains words.
// The protocol has no error codes to compare.
func hasErrorText(err error, words string) bool {
	answer, ok := errors.AsType[client.Error](err)
	return ok && strings.Contains(string(answer), words)
}

func (t *Target) connect(ctx context.Context, address string, c target.Credential) (client.Conn, error) {
	config, err := t.TLSFor(address)
	if err != nil {
		return nil, err
	}
	return client.DialContext(ctx, "tcp", address, client.DialUseTLS(config != nil), client.DialTLSConfig(config),
		client.DialContextFunc(t.Dial), client.DialUsername(c.Username), client.DialPassword(c.Password))
}

// Test implements target.Target.
func (t *Target) Test(ctx context.Context, c target.Credential) error {
	return t.Each(func(address string) error { return t.login(ctx, address, c) })
}

func (t *Target) login(ctx context.Context, address string, c target.Credential) error {
	conn, err := t.connect(ctx, address, c)
	if hasErrorText(err, "WRONGPASS") {
		return target.Refused(err)
	}
	if err != nil {
		return err
	}
	_ = conn.Close() // The login has worked.
	return nil
}

func (t *Target) asAdmin(ctx context.Context, address string, use func(client.Conn) error) error {
	text, err := textfile.Read(t.AdminPasswordFile)
	if err != nil {
		return err
	}
	admin := target.Credential{Username: t.Admin, Password: string(textfile.WithoutLineEnd(text))}
	if admin.IsZero() {
		return errors.New(t.AdminPasswordFile + " is empty")
	}
	conn, err := t.connect(ctx, address, admin)
	if err != nil {
		return fmt.Errorf("the login of the admin %s: %w", t.Admin, err)
	}
	defer conn.Close()
	return use(conn)
}

func (t *Target) setUser(ctx context.Context, conn client.Conn, rules ...any) error {
	_, err := client.DoContext(conn, ctx, "ACL", append([]any{"SETUSER", t.User}, rules...)...)
	return err
}

func hash(c target.Credential) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(c.Password))) }

// Set implements target.Target. The first rule fails once the user has lost c.From, and the server then applies no rule.
// That keeps a stale worker out.
func (t *Target) Set(ctx context.Context, c target.Change) error {
	err := t.Each(func(address string) error {
		return t.asAdmin(ctx, address, func(conn client.Conn) error {
			if err := t.setUser(ctx, conn, "!"+hash(c.From), "resetpass", "#"+hash(c.From), "#"+hash(c.To)); err != nil {
				return err
			}
			_, err := t.save(ctx, address, conn, c.Legacy)
			return err
		})
	})
	if hasErrorText(err, noSuchPassword) {
		return target.Refused(errors.New("a server lacks the published password")) // The answer has the hash.
	}
	return err
}

// Statements implements target.Database. They are in the syntax of redis-cli, and leave the user's rights as they are.
func (t *Target) Statements(s target.Setup) string {
	text := `ACL SETUSER "` + strings.ReplaceAll(t.User, `\`, `\\`) + `" on`
	if !s.KeepOthers {
		text += " resetpass"
	}
	for _, c := range s.Valid {
		text += " #" + hash(c)
	}
	return text + "\n"
}
