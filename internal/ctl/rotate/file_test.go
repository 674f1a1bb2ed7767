package rotate

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/ctl/rotate/postgres"
)

func readText(t *testing.T, text string) ([]Entry, error) {
	t.Helper()
	name := filepath.Join(t.TempDir(), "rotate.yaml")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return ReadFile(name)
}

func TestDefaults(t *testing.T) {
	entries, err := readText(t, `secrets:
  shop/prod:KEY: {every: 1h, random: {}}
  shop/prod:DB:
    every: 30d
    postgres: {addresses: [db, "::1", "db2:6432"], database: "007", users: [no, 1.10], role: shop, ca: ca.crt}
`)
	if err != nil {
		t.Fatal(err)
	}
	db, key := entries[0], entries[1]
	if db.Record.String() != "rotation/shop/prod:DB" || db.Wait != 24*time.Hour || key.Wait != time.Hour || key.Target != nil {
		t.Errorf("got %+v", entries)
	}
	server := db.Target.(*postgres.Target)
	if !slices.Equal(server.Addresses, []string{"db:5432", "[::1]:5432", "db2:6432"}) || !filepath.IsAbs(server.CA) {
		t.Errorf("got %+v", server)
	}
	if !slices.Equal(server.Users(), []string{"no", "1.10"}) {
		t.Errorf("the users are %q", server.Users())
	}
}

func TestAFaultHasItsLine(t *testing.T) {
	const good = `secrets:
  a:DB:
    every: 30d
    postgres:
      addresses: [db]
      database: shop
      users: [x, y]
      role: shop
  a:CACHE:
    every: 1d
    redis:
      addresses: [cache]
      user: shop
      admin_password_file: admin
`
	for _, c := range []struct{ old, new, want string }{
		{good, "", "line 1: secrets: must name"},
		{"a:DB", "DB", "line 2: secrets.DB: must be NAMESPACE:KEY"},
		{"a:CACHE", "a:DB", "line 9: secrets.a:DB: is given twice"},
		{"a:DB", "rotation/a:DB", "line 3: .* holds the rotation records"},
		{"secrets:", "records: a/records\nsecrets:", "line 4: .* where the secret's readers could read"},
		{"secrets:", "records: /\nsecrets:", "line 1: records: "},
		{"every: 30d", "every: 30", "line 3: secrets.a:DB.every: "},
		{"every: 30d", "every: -1d", "line 3: secrets.a:DB.every: must be a time"},
		{"every: 30d", "wait: 1d", "line 3: secrets.a:DB.every: must be a time"},
		{"every: 30d", "evry: 30d", "line 3: .* is not a known key"},
		{"every: 30d", "every: 30d\n    random: {length: 20}", "line 4: .* is not a known key: use {}"},
		{"every: 30d", "every: 30d\n    except: ['[web']", "line 4: .* malformed pattern"},
		{"every: 30d", "every: 30d\n    length: 8", "line 4: .* from 16 to 256"},
		{"every: 30d", "every: 30d\n    symbols: a!", "line 4: .* must list some of"},
		{"every: 30d", "every: 30d\n    random: {}", "line 3: .* exactly one of"},
		{"[db]", "['postgres://db/shop']", `line 5: .*addresses\[0\]: must be HOST`},
		{"[db]", "['db:0']", `line 5: .* must be HOST`},
		{"[x, y]", "[x]", "line 7: .* two users"},
		{"[x, y]", "[x, " + strings.Repeat("y", 64) + "]", "line 7: .* longer than 63"},
		{"[x, y]", `[x, "y\n"]`, "line 7: .* cannot be printed"},
		{"role: shop", "role: x", "line 8: .* is one of the users"},
		{"      role: shop\n", "", "line 5: .*role: is missing"},
		{"role: shop", "role: shop\n      cert: c", "line 9: .* give both"},
		{"role: shop", "role: shop\n      tls: false\n      ca: c", "line 9: .* no effect"},
		{"role: shop", "role: shop\n      verify: ca", "line 9: .* any public certificate"},
		{"role: shop", "role: shop\n      verify: none", "line 9: .* full or ca"},
		{"role: shop", "role: shop\n      send_password: true\n      tls: false", "line 9: .* needs verified TLS"},
		{"user: shop", "user: o'neil", "line 13: .* a space or a quote"},
		{"user: shop", "user: default", "line 13: .* is also the admin"},
		{"  a:CACHE:", "  b:DB: {every: 1d, postgres: {addresses: ['DB:5432'], database: d, users: [y, z], role: r}}\n  a:CACHE:", "line 9: .* as a:DB does"},
		{"  a:CACHE:", "  a:API: {every: 1d, command: {set: x}}\n  a:CACHE:", "line 9: .*test: is missing"},
	} {
		entries, err := readText(t, strings.Replace(good, c.old, c.new, 1))
		if entries != nil || err == nil || !regexp.MustCompile(c.want).MatchString(err.Error()) {
			t.Errorf("%q: got %v, want %q", c.new, err, c.want)
		}
	}
}

func TestTheExamplesOfTheManual(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/rotation.md")
	if err != nil {
		t.Fatal(err)
	}
	_, example, _ := strings.Cut(string(page), "```yaml\n")
	example, _, _ = strings.Cut(example, "```")
	if entries, err := readText(t, example); err != nil || len(entries) != 5 {
		t.Errorf("%d entries, %v", len(entries), err)
	}
}

func TestAPasswordHasEveryClass(t *testing.T) {
	seen := map[string]bool{}
	for range 500 {
		password := PasswordFormat{Length: minLength, Symbols: "-"}.generate()
		for _, pattern := range []string{`^[a-zA-Z0-9-]{16}$`, `[a-z]`, `[A-Z]`, `\d`, `-`} {
			if matches, _ := regexp.MatchString(pattern, password); !matches || seen[password] {
				t.Fatalf("%q is a repetition, or does not match %s", password, pattern)
			}
		}
		seen[password] = true
	}
}
