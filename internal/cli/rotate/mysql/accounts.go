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
	"strings"

	client "github.com/go-sql-driver/mysql"

	"github.com/dsvault/dsv/internal/cli/rotate/target"
)

const (
	defaultPort = 3306

	codeAccessDenied     = 1045
	codeHostDenied       = 1130 // No user at all may connect from here.
	codeNoPasswordLogin  = 1698
	codeWrongOldPassword = 3891
)

// accounts is what both servers have in common.
type accounts struct {
	target.SQL `yaml:",inline"`
	Host       string `yaml:"user_host"` // the part of an account's name after the @
}

func (a *accounts) complete(dir string, longestName int) error {
	a.Host = cmp.Or(a.Host, "%")
	return cmp.Or(a.SQL.Complete(dir, defaultPort, longestName), target.CheckName("user_host", a.Host, 255))
}

func hasCode(err error, codes ...uint16) bool {
	e, ok := errors.AsType[*client.MySQLError](err)
	return ok && slices.Contains(codes, e.Number)
}

// session logs in and calls use. The driver does not replace a sql.Conn that is lost, which would lose a lock unnoticed.
func (a *accounts) session(ctx context.Context, address string, c target.Credential, use func(*sql.Conn) error) (err error) {
	config := client.NewConfig()
	config.Net = "tcp"
	config.Addr = address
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
		err = use(conn)
	}
	if hasCode(err, codeAccessDenied, codeHostDenied, codeNoPasswordLogin, codeWrongOldPassword) {
		return target.Refused(err)
	}
	return err
}

// asIdleUser is session at the first address, with the password that a change ends.
func (a *accounts) asIdleUser(ctx context.Context, c target.Change, use func(*sql.Conn) error) error {
	return a.session(ctx, a.Addresses[0], target.Credential{Username: c.To.Username, Password: c.Old}, use)
}

// Test implements target.Target.
func (a *accounts) Test(ctx context.Context, c target.Credential) error {
	return a.Each(func(address string) error {
		return a.session(ctx, address, c, func(conn *sql.Conn) error {
			_, err := conn.ExecContext(ctx, "DO 1") // A proxy may reach the server only now.
			return err
		})
	})
}

// dialect is what differs between the servers in the setup of a user.
type dialect struct {
	name        string
	identified  func(password string) string // the clause that gives an account a hash
	defaultRole string                       // a format for the role and the account
	isActive    func(role, currentRole string) bool
}

func (a *accounts) inspect(ctx context.Context, d dialect, valid []target.Credential) error {
	for _, c := range valid {
		var version string
		var roles sql.NullString
		err := a.session(ctx, a.Addresses[0], c, func(conn *sql.Conn) error {
			return conn.QueryRowContext(ctx, "SELECT VERSION(), CURRENT_ROLE()").Scan(&version, &roles)
		})
		switch {
		case err != nil:
			return err
		case strings.Contains(version, mariaDB.name) != (d.name == mariaDB.name):
			return fmt.Errorf("the server has the version %s, which is not %s: use the other of the keys mysql and mariadb", version, d.name)
		case !d.isActive(a.Role, roles.String):
			return fmt.Errorf("%s does not act with the role %s. Have an administrator run: %s", c.Username, a.Role, a.joinRole(d, c.Username))
		}
	}
	return nil
}

func (a *accounts) statements(d dialect, refused []target.Credential) string {
	lines := []string{"CREATE ROLE IF NOT EXISTS " + identifier(a.Role) + ";"}
	for _, c := range refused {
		definition := a.account(c.Username) + " " + d.identified(c.Password)
		lines = append(lines,
			"CREATE USER IF NOT EXISTS "+definition+";",
			"ALTER USER "+definition+" ACCOUNT UNLOCK;",
			a.joinRole(d, c.Username))
	}
	return strings.Join(lines, "\n") + "\n"
}

func (a *accounts) joinRole(d dialect, user string) string {
	return fmt.Sprintf("GRANT %[1]s TO %[2]s; "+d.defaultRole+";", identifier(a.Role), a.account(user))
}

func (a *accounts) account(user string) string { return identifier(user) + "@" + identifier(a.Host) }

// identifier uses backticks, which mean the same in every sql_mode.
func identifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }
