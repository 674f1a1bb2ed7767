package postgres

import (
	"context"
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// user is what the server reports about a user that has logged in.
type user struct {
	conn     *pgconn.PgConn
	name     string
	database string // A pooler may know it by another name.
	actsAs   string
	isMember bool   // A pooled connection keeps acting as a role that the user has lost.
	expires  string // empty if the password lasts long enough
	expired  bool
}

const describeUser = `SELECT pg_catalog.current_database(), current_user,
  EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.rolname = %s AND pg_catalog.pg_has_role(session_user, r.oid, 'MEMBER')),
  CASE WHEN rolvaliduntil < pg_catalog.to_timestamp(%d) THEN rolvaliduntil END, rolvaliduntil < pg_catalog.now()
FROM pg_catalog.pg_roles WHERE rolname = session_user`

// Inspect implements target.Database.
func (t *Target) Inspect(ctx context.Context, in target.Inspection) (found target.Findings, _ error) {
	as := func(address string, c target.Credential, use func(*user) error) error {
		if c.IsZero() {
			return use(nil)
		}
		return t.session(ctx, address, c, func(conn *pgconn.PgConn) error {
			row, err := queryRow(ctx, conn, 5, fmt.Sprintf(describeUser, literal(t.Role), in.Until.Unix()))
			if err != nil {
				return err
			}
			return use(&user{conn: conn, name: c.Username, database: row[0], actsAs: row[1], isMember: row[2] == "t", expires: row[3], expired: row[4] == "t"})
		})
	}
	down, err := t.AtPrimary(func(address string) error {
		return as(address, in.Next, func(next *user) error {
			return as(address, in.Current, func(current *user) error {
				found = t.checkUsers(in, next, current)
				return t.checkSettings(ctx, &found, in, next, current)
			})
		})
	})
	found.Warn(down...)
	return found, err
}

// checkUsers checks the role and the expiry. Without the shared role, each user would own the tables that it creates.
func (t *Target) checkUsers(in target.Inspection, next, current *user) (found target.Findings) {
	loses := current == nil || current.isMember && !next.isMember || current.actsAs == t.Role && next.actsAs != t.Role
	for _, u := range []*user{next, current} {
		if u != nil && (!u.isMember || u.actsAs != t.Role) {
			reset := fmt.Sprintf("ALTER ROLE %s IN DATABASE %s RESET role;", identifier(u.name), identifier(u.database))
			found.Add(in.Setup || u == next && loses, []string{t.joinRole(u.name), reset},
				"%s does not act as the role %s (a pooler must reconnect to see a change)", u.name, t.Role)
		}
	}
	if next.expires != "" {
		found.Add(next.expired, []string{liftExpiry(next.name)}, "%s is valid only until %s", next.name, next.expires)
	}
	return found
}
