package mysql

import (
	"context"
	"crypto/sha1"
	"crypto/sha256"
	"database/sql"
	"errors"
	"fmt"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// MariaDB is the key mariadb of a rotation file.
type MariaDB struct {
	accounts `yaml:",inline"`
}

var mariaDB = dialect{
	name:        "MariaDB",
	identified:  func(password string) string { return "IDENTIFIED BY PASSWORD '" + nativeHash(password) + "'" },
	defaultRole: "SET DEFAULT ROLE %[1]s FOR %[2]s",
	lockedCodes: []uint16{4151, 4150},
	isActive:    func(role, currentRole string) bool { return role == currentRole },
}

// With these codes the server declines a hash.
const (
	codeMustValidate = 1290 // A plugin wants to see the password.
	codeOtherHash    = 1372 // The user has another plugin, such as ed25519.
)

// nativeHash returns what mysql_native_password stores.
func nativeHash(password string) string {
	inner := sha1.Sum([]byte(password))
	return fmt.Sprintf("*%X", sha1.Sum(inner[:]))
}

// Complete checks the keys and fills in their defaults.
func (t *MariaDB) Complete(dir string) error { return t.complete(dir, mariaDB, 80) }

// Set implements target.Target. A connection stays open after its password has changed, so only the lock keeps a stale
// worker out. The lock is released when the connection closes.
func (t *MariaDB) Set(ctx context.Context, c target.Change) error {
	return t.asIdleUser(ctx, c, func(conn *sql.Conn) error {
		if err := lock(ctx, conn, c.To.Username); err != nil {
			return err
		}
		if err := c.Wanted(ctx); err != nil {
			return err
		}
		if !t.SendPassword {
			_, err := conn.ExecContext(ctx, "SET PASSWORD = ?", nativeHash(c.To.Password))
			if !hasCode(err, codeMustValidate, codeOtherHash) {
				return err
			}
		}
		_, err := conn.ExecContext(ctx, "SET PASSWORD = PASSWORD(?)", c.To.Password)
		return err
	})
}

func lock(ctx context.Context, conn *sql.Conn, user string) error {
	timeout := int(target.LockTimeout.Seconds())
	if _, err := conn.ExecContext(ctx, "SET SESSION wait_timeout = ?", timeout); err != nil {
		return err
	}
	name := fmt.Sprintf("dsvctl rotate %.16x", sha256.Sum256([]byte(user)))
	var held sql.NullBool
	if err := conn.QueryRowContext(ctx, "SELECT GET_LOCK(?, ?)", name, 4*timeout).Scan(&held); err != nil {
		return err
	}
	if !held.Bool {
		return errors.New("another connection holds the lock " + name)
	}
	return nil
}
