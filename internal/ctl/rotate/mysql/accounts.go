// Package mysql rotates the passwords of two users of MySQL or MariaDB. Each changes its own, so no administrator is
// needed. The two servers share a protocol, and differ in statements and hashes.
package mysql

import (
	"cmp"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"slices"

	client "github.com/go-sql-driver/mysql"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

const (
	defaultPort = 3306

	codeAccessDenied     = 1045
	codeHostDenied       = 1130 // No user at all may connect from here.
	codePluginNotLoaded  = 1524
	codeNoPasswordLogin  = 1698
	codeWrongOldPassword = 3891
	codeNoDatabaseAccess = 1044
	codeMustChange       = 1820
	codeExpired          = 1862
)

// accounts is what both servers have in common.
type accounts struct {
	target.SQL `yaml:",inline"`
	Host       string `yaml:"user_host"` // the part of an account's name after the @

	dialect dialect
}

func (a *accounts) complete(dir string, d dialect, maxNameLen int) error {
	a.dialect = d
	a.Host = cmp.Or(a.Host, "%")
	return cmp.Or(a.SQL.Complete(dir, defaultPort, maxNameLen), target.CheckName("user_host", a.Host, 255))
}

func hasCode(err error, codes ...uint16) bool {
	e, ok := errors.AsType[*client.MySQLError](err)
	return ok && slices.Contains(codes, e.Number)
}

// isUnusablePlugin reports whether a login has failed because of the account's way to log in. The statements of a setup
// replace that. To hide which users exist, a server also gives an unknown one an arbitrary plugin.
func isUnusablePlugin(err error) bool {
	return hasCode(err, codePluginNotLoaded) || errors.Is(err, client.ErrUnknownPlugin) || errors.Is(err, client.ErrCleartextPassword)
}

// session logs in, and calls use unless the server is a replica.
// The driver does not replace a sql.Conn that is lost, which would lose a lock unnoticed.
func (a *accounts) session(ctx context.Context, address string, c target.Credential, use func(*sql.Conn) error) (err error) {
	config := client.NewConfig()
	config.Net = "tcp"
	config.Addr = address
	config.DialFunc = a.Dial
	config.DBName = a.Database
	config.User = c.Username
	config.Passwd = c.Password
	config.InterpolateParams = true // Statements about accounts cannot be prepared.
	config.Logger = &client.NopLogger{}
	if config.TLS, err = a.TLSFor(address); err != nil {
		return err
	}
	connector, err := client.NewConnector(config)
	if err != nil {
		return err
	}
	db := sql.OpenDB(connector)
	defer db.Close()
	conn, err := db.Conn(ctx)
	if err == nil {
		defer conn.Close()
		err = a.refuseReplica(ctx, conn) // A proxy may connect to the server only at the first query.
	}
	switch {
	case hasCode(err, codeMustChange, codeExpired):
		return target.Refused(fmt.Errorf(`%s: %w (the server must let a password last more than twice the interval in "every")`, c.Username, err))
	case hasCode(err, codeAccessDenied, codeHostDenied, codeNoPasswordLogin), hasCode(err, a.dialect.lockedCodes...), isUnusablePlugin(err):
		return target.Refused(err)
	case hasCode(err, codeNoDatabaseAccess):
		return fmt.Errorf("%w. The role must have rights there, and %s the role. Have an administrator run: %s", err, c.Username, a.joinRole(c.Username))
	case err != nil:
		return err
	}
	return use(conn)
}

// refuseReplica returns ErrReplica for a read-only server.
// It accepts any server if there is only one address, since a proxy may send this query and a change to different servers.
func (a *accounts) refuseReplica(ctx context.Context, conn *sql.Conn) error {
	var isWritable bool
	err := conn.QueryRowContext(ctx, "SELECT CONCAT(@@read_only) IN ('0', 'OFF') AND NOT @@innodb_read_only").Scan(&isWritable)
	if err == nil && !isWritable && len(a.Addresses) > 1 {
		return target.ErrReplica
	}
	return err
}

// asIdleUser opens a session at the primary, with the password that the change revokes.
func (a *accounts) asIdleUser(ctx context.Context, c target.Change, use func(*sql.Conn) error) error {
	_, err := a.AtPrimary(func(address string) error {
		return a.session(ctx, address, target.Credential{Username: c.To.Username, Password: c.Old}, func(conn *sql.Conn) error {
			if _, err := conn.ExecContext(ctx, "SET SESSION TRANSACTION READ WRITE"); err != nil {
				return err
			}
			return use(conn)
		})
	})
	if hasCode(err, codeWrongOldPassword) {
		return target.Refused(err)
	}
	return err
}

// Test implements target.Target.
func (a *accounts) Test(ctx context.Context, c target.Credential) error {
	return a.TestEach(func(address string) error {
		return a.session(ctx, address, c, func(*sql.Conn) error { return nil })
	})
}

// dialect is what differs between the servers in the setup of a user.
type dialect struct {
	name        string
	identified  func(password string) string // the clause that gives an account a hash
	defaultRole string                       // a format for the role and the account
	isActive    func(role, currentRole string) bool
	lockedCodes []uint16 // for a lock by an administrator, and for one after failed logins
}

func (a *accounts) isMariaDB() bool { return a.dialect.name == mariaDB.name }
