package mysql

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// accountOption matches the TLS options and limits in the output of SHOW CREATE USER. It also matches quoted text,
// in order to skip it.
var accountOption = lazy.Regexp(quotedName + `|'(?:[^'\\]|\\.)*'|(REQUIRE (?:SSL|X509|ISSUER|SUBJECT|CIPHER)|MAX_[A-Z_]+ [0-9.]+)`)

// user is what the server reports about a user that has logged in.
type user struct {
	conn    *sql.Conn
	name    string
	account string // as a statement names it
	hasRole bool
	rights  rights
	options []string // clauses of ALTER USER
}

// query returns rows of some width, with NULL as an empty text.
func (u *user) query(ctx context.Context, width int, statement string) (all [][]string, _ error) {
	rows, err := u.conn.QueryContext(ctx, statement)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	row := make([]sql.NullString, width)
	dest := make([]any, width)
	for i := range row {
		dest[i] = &row[i]
	}
	for rows.Next() {
		if err := rows.Scan(dest...); err != nil {
			return nil, err
		}
		all = append(all, lists.Map(row, func(value sql.NullString) string { return value.String }))
	}
	return all, rows.Err()
}

func (a *accounts) describe(ctx context.Context, u *user) error {
	if _, err := u.conn.ExecContext(ctx, "SET SESSION sql_mode = '', sql_quote_show_create = 1"); err != nil {
		return err
	}
	var version, account string
	var roles sql.NullString
	if err := u.conn.QueryRowContext(ctx, "SELECT VERSION(), CURRENT_USER(), CURRENT_ROLE()").Scan(&version, &account, &roles); err != nil {
		return err
	}
	if strings.Contains(version, mariaDB.name) != a.isMariaDB() {
		return fmt.Errorf("the server has the version %s, which is not %s: use the key mysql for MySQL, and mariadb for MariaDB", version, a.dialect.name)
	}
	u.account = identifier(u.name) + "@" + identifier(account[strings.LastIndexByte(account, '@')+1:])
	u.hasRole = a.dialect.isActive(a.Role, roles.String)
	grants, err := u.query(ctx, 1, "SHOW GRANTS")
	if err != nil {
		return err
	}
	for _, row := range grants {
		u.rights = append(u.rights, parseGrant(row[0])...)
	}
	var definition string
	err = u.conn.QueryRowContext(ctx, "SHOW CREATE USER CURRENT_USER()").Scan(&definition)
	for _, match := range accountOption().FindAllStringSubmatch(definition, -1) {
		switch option := match[1]; option {
		case "":
		case "REQUIRE SSL", "REQUIRE CIPHER":
			u.options = append(u.options, "REQUIRE SSL")
		case "REQUIRE X509", "REQUIRE ISSUER", "REQUIRE SUBJECT": // Each user may have its own certificate.
			u.options = append(u.options, "REQUIRE SSL", "REQUIRE X509")
		default:
			u.options = append(u.options, "WITH "+option)
		}
	}
	return err
}

// Inspect implements target.Database.
func (a *accounts) Inspect(ctx context.Context, in target.Inspection) (found target.Findings, _ error) {
	as := func(address string, c target.Credential, use func(*user) error) error {
		if c.IsZero() {
			return use(nil)
		}
		return a.session(ctx, address, c, func(conn *sql.Conn) error {
			u := &user{conn: conn, name: c.Username}
			if err := a.describe(ctx, u); err != nil {
				return err
			}
			return use(u)
		})
	}
	down, err := a.AtPrimary(func(address string) error {
		return as(address, in.Next, func(next *user) error {
			return as(address, in.Current, func(current *user) error {
				found = a.checkRole(in, next, current)
				if in.First || current == nil {
					return nil
				}
				found = append(found, compare(in, next, current)...)
				return a.checkDefiners(ctx, &found, next, current)
			})
		})
	})
	found.Warn(down...)
	return found, err
}

func (a *accounts) checkRole(in target.Inspection, next, current *user) (found target.Findings) {
	for _, u := range []*user{next, current} {
		if u != nil && !u.hasRole {
			blocks := in.Setup || current == nil || current.hasRole
			found.Add(blocks, []string{a.joinRole(u.name)}, "%s does not act with the role %s", u.name, a.Role)
		}
	}
	if next.hasRole && len(next.rights) == 0 {
		found.Add(in.OriginalUser != "", nil, "the role %s has no rights: grant it those that SHOW GRANTS lists for the program's user", a.Role)
	}
	return found
}

// compare returns a finding for each right or option that programs have as the current user, and would lose as the next.
func compare(in target.Inspection, next, current *user) (found target.Findings) {
	lost := current.rights.where(func(r right) bool {
		isAutomatic := r.kind != "" && r.privilege == "ALTER ROUTINE" // The server gives that to whoever creates one.
		return !isAutomatic && !next.rights.allow(r)
	})
	if len(lost) > 0 && next.hasRole == current.hasRole {
		found.Add(!in.BothUsed || len(next.rights) == 0, lost.grantTo(next.account), "%s lacks rights that %s has", next.name, current.name)
	}
	for _, option := range current.options {
		if !slices.Contains(next.options, option) {
			fix := []string{"ALTER USER " + next.account + " " + option + ";"}
			found.Add(!in.BothUsed, fix, "%s lacks the option %q of %s", next.name, option, current.name)
		}
	}
	return found
}
