package mysql

import (
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// Statements implements target.Database. Setting a new password also clears a password expiry.
func (a *accounts) Statements(s target.Setup) string {
	lines := []string{"SET SESSION sql_mode = '';", "CREATE ROLE IF NOT EXISTS " + identifier(a.Role) + ";"}
	var accounts []string
	for _, c := range s.Refused {
		account := a.account(c.Username)
		accounts = append(accounts, account)
		definition := account + " " + a.dialect.identified(c.Password)
		if a.SendPassword {
			definition = account + " IDENTIFIED BY " + literal(c.Password)
		}
		lines = append(lines,
			"CREATE USER IF NOT EXISTS "+definition+";",
			"ALTER USER "+definition+" ACCOUNT UNLOCK;",
			a.joinRole(c.Username))
	}
	if s.First && a.isMariaDB() {
		lines = append(lines, a.copyRights(strings.Join(accounts, ", ")))
	}
	if s.First {
		lines = append(lines, a.copyOptions(strings.Join(accounts, ", ")))
	}
	return strings.Join(lines, "\n") + "\n"
}

// runResult returns statements that execute the result of a query, if it has one.
// The worker cannot run the query itself, since it cannot log in yet.
func runResult(query string) string {
	return "SET @dsv = COALESCE((" + query + "), 'DO 0');\nPREPARE dsv FROM @dsv; EXECUTE dsv;"
}

// copyRights gives accounts the role's rights on one database directly, since MariaDB ignores the roles of a definer.
// That is the database of the file, or else the one where the role may do most. A loop would need a DELIMITER.
func (a *accounts) copyRights(accounts string) string {
	return runResult(fmt.Sprintf("SELECT CONCAT('GRANT ', GROUP_CONCAT(privilege_type), ' ON `', REPLACE(table_schema, '`', '``'), '`.* TO ', %s)\n"+
		"  FROM information_schema.schema_privileges WHERE BINARY grantee = %s\n"+
		"  GROUP BY BINARY table_schema ORDER BY %s LIKE table_schema DESC, COUNT(*) DESC LIMIT 1",
		literal(accounts), literal("'"+a.Role+"'@''"), literal(a.Database)))
}

// copyOptions gives accounts the limits and the TLS requirement of the user that has the role's name, since no grant
// passes these on. It requires no more than a worker can provide.
func (a *accounts) copyOptions(accounts string) string {
	require := "IF(ssl_type = '', '', ' REQUIRE SSL')"
	switch {
	case a.IsPlaintext():
		require = "''"
	case a.Cert != "":
		require = "CASE ssl_type WHEN '' THEN '' WHEN 'ANY' THEN ' REQUIRE SSL' ELSE ' REQUIRE X509' END"
	}
	limits := "' WITH MAX_USER_CONNECTIONS ', max_user_connections, ' MAX_CONNECTIONS_PER_HOUR ', max_connections,\n" +
		"  ' MAX_QUERIES_PER_HOUR ', max_questions, ' MAX_UPDATES_PER_HOUR ', max_updates"
	isUser := "authentication_string <> ''"
	if a.isMariaDB() {
		limits += ", ' MAX_STATEMENT_TIME ', max_statement_time"
		isUser = "LENGTH(host) > 0"
	}
	require = strings.ReplaceAll(require, "ssl_type", "CAST(ssl_type AS BINARY)") // Its collation may clash with the session's.
	return runResult(fmt.Sprintf("SELECT CONCAT('ALTER USER ', %s, %s,\n  %s)\n  FROM mysql.user WHERE user = %s AND %s ORDER BY host = %s DESC LIMIT 1",
		literal(accounts), require, limits, literal(a.Role), isUser, literal(a.Host)))
}

func (a *accounts) joinRole(user string) string {
	return fmt.Sprintf("GRANT %[1]s TO %[2]s; "+a.dialect.defaultRole+";", identifier(a.Role), a.account(user))
}

func (a *accounts) account(user string) string { return identifier(user) + "@" + identifier(a.Host) }

// identifier quotes a name with backticks, which mean the same in every sql_mode.
func identifier(name string) string { return "`" + strings.ReplaceAll(name, "`", "``") + "`" }

// literal quotes a string.
// The result is a single literal in every sql_mode, and its backslashes are correct in the empty mode.
func literal(text string) string {
	return "'" + strings.NewReplacer(`'`, `''`, `\`, `\\`).Replace(text) + "'"
}
