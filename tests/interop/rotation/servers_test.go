package rotation

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/tests/kit/programs"
	"github.com/dsvault/dsv/tests/kit/servers"
)

func TestOnEachServer(t *testing.T) {
	eachServer(t, newSite, func(t *testing.T, first *database) {
		for name, test := range map[string]func(*testing.T, *database){
			"a life of passwords": lifeOfPasswords, "an untrusted server": untrustedServer, "a shared role": sharedRole,
			"a user that exists": existingUser,
		} {
			t.Run(name, func(t *testing.T) {
				d := *first
				d.site = newSite(t)
				test(t, &d)
			})
		}
	})
}

// lifeOfPasswords uses names and passwords that would break a statement which did not keep them text.
func lifeOfPasswords(t *testing.T, d *database) {
	d.users = []string{`a'"` + "`" + `\;$do$é`, `B%s?--x\`}
	if !d.isSQL() {
		d.users = d.users[1:] // It takes no quotes.
	}
	d.role = `r'"` + "`" + `;?%d`
	d.keys = `symbols: "'\"\\$?%` + "`" + `"`
	file := d.file("rotate.yaml")
	d.rotate(6, "run dsvctl rotate init", file)
	d.rotate(0, "run these statements", "init", file)
	d.rotate(6, "the login is refused", file)
	said := d.setUp(file)
	if again := d.rotate(0, "ready", "init", file); again.stdout.Len() > 0 {
		t.Errorf("a second init prints %s", &again.stdout)
	}
	for range 3 {
		said += d.rotate(0, "rotated", file, "--now").said()
		d.checkOverlap("after a rotation")
	}
	d.rotate(0, "current", file)

	log := d.server.Log()
	if d.isSQL() && !regexp.MustCompile(`SESSION_USER PASSWORD 'SCRAM|REPLACE <secret>|SET PASSWORD`).MatchString(log) {
		t.Errorf("the server has logged no change:\n%s", log)
	}
	for version := range uint64(4) {
		for _, part := range regexp.MustCompile(`\w{8,}`).FindAllString(d.credential(version+1).Password, -1) {
			if strings.Contains(log+said, part) {
				t.Errorf("a part of version %d is in the server's log or in the output", version+1)
			}
		}
	}

	d.must(d.server.Backup(d.ctx))
	d.checkOverlap("after a crash of the server")
	d.rotate(0, "rotated", file, "--now")
	d.rotate(0, "rotated", file, "--now")
	d.must(d.server.Restore(d.ctx))
	d.repair(file)
	if version := d.head().Version; version != 6 {
		t.Errorf("the repair has published version %d, so programs had to restart", version)
	}
	d.must(d.login(d.credential(5)))
	d.must(d.login(d.credential(6)))
	if d.isSQL() {
		d.checkOverlap("after a restore of the server")
	} else {
		d.rotate(0, "rotated", file, "--now")
		d.checkOverlap("a rotation after a restore of the server")
	}

	d.restoreSecrets(4)
	d.repair(file)
	d.checkOverlap("after a restore of the cluster")
	d.rotate(0, "rotated", file, "--now")
	d.rotate(0, "rotated", file, "--now")
	d.checkOverlap("two rotations after a restore of the cluster")

	leaked := []target.Credential{d.credential(5), d.credential(6)}
	d.setUp(file, "--reset")
	for _, c := range leaked {
		if d.login(c) == nil {
			t.Errorf("%v works after a reset", c)
		}
	}
	d.rotate(0, "rotated", file, "--now")
	d.checkOverlap("after a reset")
}

// repair gives a server the passwords of the cluster. On Redis, its others stay until a rotation.
func (d *database) repair(file string) {
	d.t.Helper()
	if !d.isSQL() {
		d.rotate(0, "which is restored", file)
		return
	}
	d.rotate(6, "Run dsvctl rotate init", file)
	d.setUp(file)
}

// restoreSecrets leaves the secret and its record as a backup would that has their first versions.
// The record comes first, because the purge of its secret would take it along.
func (d *database) restoreSecrets(versions uint64) {
	for _, p := range []dsv.Path{d.record, d.secret} {
		var values []string
		for version := range versions {
			found, err := d.owner.Get(d.ctx, p, &dsv.ReadOptions{Version: version + 1})
			d.must(err)
			values = append(values, string(found.Value.Reveal()))
		}
		d.ok(d.owner.Purge(d.ctx, p, nil))
		for _, value := range values {
			d.put(p, value)
		}
	}
}

func untrustedServer(t *testing.T, d *database) {
	d.ca = d.Layout().CACert()
	d.rotate(6, "certificate", "init", d.file("rotate.yaml"))
	if _, err := d.owner.Head(d.ctx, d.record, nil); err == nil {
		t.Error("a record was written")
	}
}

// existingUser has a program that logs in with a password of which the cluster knows nothing.
func existingUser(t *testing.T, d *database) {
	if d.isSQL() {
		t.Skip("a user has one password")
	}
	today := target.Credential{Username: "cache", Password: "today"}
	d.users = []string{today.Username}
	d.must(d.server.ExecAsAdmin(d.ctx, "ACL SETUSER cache on >today\n"))
	file := d.file("rotate.yaml")
	d.setUp(file)
	d.must(d.login(today))
	d.rotate(0, "rotated", file, "--now")
	if d.login(today) == nil {
		t.Error("the password of before the setup works after a rotation")
	}
}

func sharedRole(t *testing.T, d *database) {
	if !d.isSQL() {
		t.Skip("it has one user")
	}
	grant, leave, table := "GRANT ALL ON dsv.* TO app;", "SET DEFAULT ROLE NONE TO app_b;", "dsv.orders"
	switch d.kind {
	case "postgres":
		grant, leave, table = "GRANT CREATE ON SCHEMA public TO app;", "ALTER ROLE app_b RESET role;", "orders"
	case "mariadb":
		leave = "SET DEFAULT ROLE NONE FOR app_b;"
	}
	as := func(c target.Credential, statement string) {
		t.Helper()
		d.must(login(d.ctx, d.kind, d.server.Config.Addresses[0], d.server.Config.CA, c, statement))
	}
	file := d.file("rotate.yaml")
	d.setUp(file)
	d.must(d.server.ExecAsAdmin(d.ctx, grant))
	as(d.credential(0), "CREATE TABLE "+table+" (n int)")
	d.rotate(0, "rotated", file, "--now")
	as(d.credential(0), "DROP TABLE "+table)

	d.must(d.server.ExecAsAdmin(d.ctx, leave))
	_, advice, _ := strings.Cut(d.rotate(6, "app_b does not act", "init", file).said(), "administrator run: ")
	d.must(d.server.ExecAsAdmin(d.ctx, advice))
	d.rotate(0, "ready", "init", file)
}

func TestMariaDBWithAnotherPlugin(t *testing.T) {
	d := &database{server: servers.NewTarget(t, "mariadb"), site: newSite(t), kind: "mariadb", users: []string{"a", "b"}, role: "app"}
	d.must(d.server.ExecAsAdmin(d.ctx, `INSTALL SONAME 'auth_ed25519'; CREATE ROLE app;
		CREATE USER a IDENTIFIED VIA ed25519 USING PASSWORD('first'), b IDENTIFIED VIA ed25519 USING PASSWORD('second');
		GRANT app TO a, b; SET DEFAULT ROLE app FOR a; SET DEFAULT ROLE app FOR b;`))
	d.put(d.secret, `{"username": "a", "password": "first"}`)
	d.put(d.secret, `{"username": "b", "password": "second"}`)
	file := d.file("rotate.yaml")
	d.rotate(0, "ready", "init", file)
	d.rotate(0, "rotated", file, "--now")
	d.checkOverlap("after a rotation")
	d.kind = "mysql"
	d.rotate(6, "use the key mysql for MySQL", "init", d.file("rotate.yaml"))
}

// TestGuide types the guide's first steps. Only the server's address and the way to reach it are the test's.
func TestGuide(t *testing.T) {
	server := servers.NewTarget(t, "postgres")
	s := newSite(t)
	page, err := os.ReadFile(programs.InRoot("docs/guide/rotation.md"))
	s.must(err)
	steps, _, _ := strings.Cut(string(page), "## Rotate a random API key")
	script := ""
	for _, m := range regexp.MustCompile("(?m)^```sh\n([^`]*)|^[$] (.*\n)").FindAllStringSubmatch(steps, -1) {
		script += m[1] + m[2] // A match is a whole sh block, or one command of a console block.
	}
	script += "DSV_TOKEN= DSV_TOKEN_FILE=token dsvctl rotate rotate.yaml --now\n"
	script = strings.NewReplacer("db.example.com", server.Config.Addresses[0], "db-ca.crt", server.Config.CA, "database: shop", "database: dsv").Replace(script)
	s.must(os.Chmod(s.write("server", "#!/bin/sh\necho \"runs as $PGUSER\"\n"), 0o700))
	psql := fmt.Sprintf("psql() { '%s'; }\n", strings.Join(server.Psql(), "' '"))
	shell := exec.CommandContext(s.ctx, "bash", "-eo", "pipefail", "-c", psql+script)
	shell.Dir = s.dir
	shell.Env = append(s.Ctl(s.ctx).Env, "HOME="+s.dir, "PATH="+filepath.Dir(s.Program("dsvctl"))+":"+os.Getenv("PATH"))
	if out, err := shell.CombinedOutput(); err != nil || !strings.Contains(string(out), "runs as shop_a") {
		t.Errorf("%v:\n%s", err, out)
	}
}
