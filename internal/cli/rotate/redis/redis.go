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
	"github.com/dsvault/dsv/internal/cli/rotate/target"
)

const (
	defaultPort = 6379
	longestName = 256
)

// Target is the key redis or valkey of a rotation file.
type Target struct {
	target.Server `yaml:",inline"`
	User          string `yaml:"user"`
	Admin         string `yaml:"admin"`
	// AdminPasswordFile is local, since the node that serves a read sees the value.
	AdminPasswordFile string `yaml:"admin_password_file"`
}

// Complete checks the keys and fills in their defaults.
func (t *Target) Complete(dir string) error {
	t.Admin = cmp.Or(t.Admin, "default")
	t.AdminPasswordFile = target.InDir(dir, t.AdminPasswordFile)
	switch {
	case strings.ContainsAny(t.User, ` "'`):
		return dsv.Invalid("user", "has a blank or a quote, with which the server could not read its saved users at its next start")
	case t.User == t.Admin:
		return dsv.Invalid("user", "is the admin too, whose password in the file would end: name another admin")
	case t.AdminPasswordFile == "":
		return dsv.Invalid("admin_password_file", "is missing")
	}
	return cmp.Or(target.CheckName("user", t.User, longestName), t.Server.Complete(dir, defaultPort))
}

// Users implements target.Target.
func (t *Target) Users() []string { return []string{t.User} }

// says reports whether err is an answer of the server with some words. The protocol has no other codes.
func says(err error, words string) bool {
	answer, ok := errors.AsType[client.Error](err)
	return ok && strings.Contains(string(answer), words)
}

func (t *Target) connect(ctx context.Context, address string, c target.Credential) (client.Conn, error) {
	config, err := t.TLSFor(address)
	if err != nil {
		return nil, err
	}
	return client.DialContext(ctx, "tcp", address, client.DialUseTLS(config != nil), client.DialTLSConfig(config),
		client.DialUsername(c.Username), client.DialPassword(c.Password))
}

// Test implements target.Target.
func (t *Target) Test(ctx context.Context, c target.Credential) error {
	return t.Each(func(address string) error {
		conn, err := t.connect(ctx, address, c)
		if says(err, "WRONGPASS") {
			return target.Refused(err)
		}
		if err != nil {
			return err
		}
		_ = conn.Close() // The login has worked.
		return nil
	})
}

// administer gives the user some rules on each server, if there are any, and has the server save its users.
func (t *Target) administer(ctx context.Context, rules ...any) error {
	text, err := textfile.Read(t.AdminPasswordFile)
	if err != nil {
		return err
	}
	admin := target.Credential{Username: t.Admin, Password: string(textfile.WithoutLineEnd(text))}
	if admin.IsZero() {
		return errors.New(t.AdminPasswordFile + " is empty")
	}
	return t.Each(func(address string) error {
		conn, err := t.connect(ctx, address, admin)
		if err != nil {
			return fmt.Errorf("the login of the admin %s: %w", t.Admin, err)
		}
		defer conn.Close()
		if len(rules) > 0 {
			if _, err := client.DoContext(conn, ctx, "ACL", append([]any{"SETUSER", t.User}, rules...)...); err != nil {
				return err
			}
		}
		return save(ctx, conn)
	})
}

func save(ctx context.Context, conn client.Conn) error {
	_, err := client.DoContext(conn, ctx, "ACL", "SAVE")
	if says(err, "not configured to use an ACL file") {
		_, err = client.DoContext(conn, ctx, "CONFIG", "REWRITE")
	}
	if err != nil {
		return fmt.Errorf("the server cannot save its users, so a restart would lose the password. Give it an aclfile: %w", err)
	}
	return nil
}

func hash(c target.Credential) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(c.Password))) }

// Set implements target.Target. The first rule fails once the user has lost c.From, and the server then applies none.
// That keeps a late worker out.
func (t *Target) Set(ctx context.Context, c target.Change) error {
	err := t.administer(ctx, "!"+hash(c.From), "resetpass", "#"+hash(c.From), "#"+hash(c.To))
	if says(err, "does not exist") {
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

// Inspect implements target.Database. It also saves what the statements have set.
func (t *Target) Inspect(ctx context.Context, _ []target.Credential) error { return t.administer(ctx) }
