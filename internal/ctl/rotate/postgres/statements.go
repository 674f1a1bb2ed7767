package postgres

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"
	"unicode"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

// createUser creates a user if it is missing, and lifts an expiry that has passed. It copies the settings that the user
// lacks from a model role, for a new user and for every user at the first setup, because the server applies only the
// settings of the role that logs in. The worker cannot read them itself, since it cannot log in yet.
const createUser = `DECLARE u text := %[1]s; s record; BEGIN
  IF EXISTS (SELECT FROM pg_roles WHERE rolname = u AND rolvaliduntil < now()) THEN %[7]s END IF;
  IF to_regrole(quote_ident(u)) IS NULL THEN EXECUTE format('CREATE ROLE %%I', u); ELSIF NOT %[4]t THEN RETURN; END IF;
  FOR s IN SELECT datname, setdatabase, split_part(c, '=', 1) AS name, substr(c, strpos(c, '=') + 1) AS value
    FROM pg_db_role_setting LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) c
    WHERE setrole = coalesce(to_regrole(quote_ident(%[2]s)), to_regrole(quote_ident(%[3]s)))
  LOOP BEGIN
    CONTINUE WHEN s.name = 'role' OR EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) c
      WHERE setrole = to_regrole(quote_ident(u)) AND setdatabase = s.setdatabase AND split_part(c, '=', 1) = s.name);
    EXECUTE format('ALTER ROLE %%I %%s SET %%I = %%s', u, 'IN DATABASE ' || quote_ident(s.datname), s.name, coalesce(
      (SELECT string_agg(quote_literal(coalesce(replace(e[1], '""', '"'), lower(e[2]))), ', ')
        FROM regexp_matches(s.value, %[6]s, 'g') e
        WHERE s.name = ANY ('{%[5]s}')), quote_literal(s.value)));
  EXCEPTION WHEN insufficient_privilege THEN RAISE WARNING '%%', SQLERRM; END; END LOOP;
END`

// Statements implements target.Database. They take effect together, whether or not the roles exist.
func (t *Target) Statements(s target.Setup) string {
	lines := []string{
		"BEGIN READ WRITE;",
		"SET LOCAL search_path = pg_catalog;",
		block("BEGIN CREATE ROLE " + identifier(t.Role) + "; EXCEPTION WHEN duplicate_object THEN NULL; END"),
	}
	for _, c := range s.Refused {
		model := t.Other(c.Username)
		if s.First {
			model = t.Role
		}
		lines = append(lines,
			block(fmt.Sprintf(createUser, literal(c.Username), literal(model), literal(t.Role), s.First,
				strings.Join(listSettings, ","), literal(listElement().String()), liftExpiry(c.Username))),
			fmt.Sprintf("ALTER ROLE %s LOGIN PASSWORD %s;", identifier(c.Username), t.password(c)),
			t.joinRole(c.Username))
	}
	return strings.Join(append(lines, "COMMIT;\n"), "\n")
}

func (t *Target) joinRole(user string) string {
	return fmt.Sprintf("GRANT %[1]s TO %[2]s; ALTER ROLE %[2]s SET role = %[1]s;", identifier(t.Role), identifier(user))
}

func liftExpiry(user string) string {
	return "ALTER ROLE " + identifier(user) + " VALID UNTIL 'infinity';"
}

// block returns the statement that runs some PL/pgSQL.
func block(body string) string {
	quote := "$do$"
	for strings.Contains(body, quote) {
		quote = "$o" + quote[1:]
	}
	return fmt.Sprintf("DO %[1]s %[2]s %[1]s;", quote, body)
}

func isUnprintable(r rune) bool { return !unicode.IsPrint(r) }

// escape doubles backslashes, and writes each unprintable character with format.
func escape(text, format string) string {
	var escaped strings.Builder
	for _, r := range strings.ReplaceAll(text, `\`, `\\`) {
		if isUnprintable(r) {
			fmt.Fprintf(&escaped, format, r)
		} else {
			escaped.WriteRune(r)
		}
	}
	return escaped.String()
}

func identifier(name string) string {
	quoted := `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
	if strings.ContainsFunc(name, isUnprintable) {
		return "U&" + escape(quoted, `\+%06X`)
	}
	return quoted
}

// literal quotes a string so that it means the same whatever standard_conforming_strings is.
func literal(text string) string {
	quoted := "'" + strings.ReplaceAll(text, "'", "''") + "'"
	if escaped := escape(quoted, `\U%08X`); escaped != quoted {
		return "E" + escaped
	}
	return quoted
}

// password returns the literal that sets a password: its verifier, or the password itself with SendPassword.
func (t *Target) password(c target.Credential) string {
	if t.SendPassword {
		return literal(c.Password)
	}
	return literal(verifier(c.Password))
}

// verifier returns what the server stores for SCRAM-SHA-256 (RFC 5802, RFC 7677). It needs no escapes in a literal.
func verifier(password string) string {
	const iterations = 4096
	salt := []byte(rand.Text()[:16])
	salted, _ := pbkdf2.Key(sha256.New, password, salt, iterations, sha256.Size) // It fails only for other lengths.
	key := func(name string) []byte {
		mac := hmac.New(sha256.New, salted)
		mac.Write([]byte(name))
		return mac.Sum(nil)
	}
	stored := sha256.Sum256(key("Client Key"))
	encode := base64.StdEncoding.EncodeToString
	return fmt.Sprintf("SCRAM-SHA-256$%d:%s$%s:%s", iterations, encode(salt), encode(stored[:]), encode(key("Server Key")))
}
