package postgres

import (
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/dsvault/dsv/internal/cli/rotate/target"
)

// Statements implements target.Database. They take effect together, whether or not the roles exist.
func (t *Target) Statements(s target.Setup) string {
	lines := []string{"BEGIN;", createRole(t.Role)}
	for _, c := range s.Refused {
		lines = append(lines,
			createRole(c.Username),
			fmt.Sprintf("ALTER ROLE %s LOGIN PASSWORD '%s';", identifier(c.Username), verifier(c.Password)),
			t.joinRole(c.Username))
	}
	return strings.Join(append(lines, "COMMIT;\n"), "\n")
}

func (t *Target) joinRole(user string) string {
	return fmt.Sprintf("GRANT %[1]s TO %[2]s; ALTER ROLE %[2]s SET role = %[1]s;", identifier(t.Role), identifier(user))
}

func createRole(name string) string {
	quote := "$do$"
	for strings.Contains(name, quote) {
		quote = "$o" + quote[1:]
	}
	return fmt.Sprintf("DO %[1]s BEGIN CREATE ROLE %[2]s; EXCEPTION WHEN duplicate_object THEN NULL; END %[1]s;", quote, identifier(name))
}

func identifier(name string) string { return `"` + strings.ReplaceAll(name, `"`, `""`) + `"` }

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
