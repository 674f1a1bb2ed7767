package rotation

import (
	"fmt"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/servers"
)

func TestMySQLAsPeopleHaveIt(t *testing.T) {
	scenarios{
		"definers": definers, "definers after init": definersAfterInit, "narrow rights": narrowRights, "unfit users": unfitMySQLUsers,
		"today's user": todaysUser, "send_password": mySQLGetsPasswords, "a read-only address": readOnlyFirst,
	}.on(t, "mysql", "mariadb")
}

// A stock MySQL 8.4 answers about every third unknown user as if its plugin were not loaded.
func TestInitWithUnknownUsersOnMySQL8(t *testing.T) {
	d := &database{server: servers.NewTarget(t, "mysql8"), site: newSite(t), kind: "mysql", role: "app"}
	for i := range 12 {
		d.users = []string{fmt.Sprintf("app%d_a", i), fmt.Sprintf("app%d_b", i)}
		d.rotate(0, "run these statements", "init", "--reset", d.file("rotate.yaml"))
	}
	d.rotate(0, "rotated", d.start(), "--now")
	d.checkOverlap("after a rotation")
}

// MariaDB answers an unknown user with the plugin of any other, so this also stands for users that do not exist.
func TestInitWithAPluginThatTheDriverLacks(t *testing.T) {
	scenarios{"PAM": func(d *database) {
		d.admin("INSTALL SONAME 'auth_pam_v1'; CREATE USER {a} IDENTIFIED VIA pam;")
		d.rotate(0, "rotated", d.start(), "--now")
		d.checkOverlap("after a rotation")
	}}.on(t, "mariadb")
}

// shop is a database whose name would break a statement that did not keep it text.
const shop = "`{r}``'; ?x`"

func (d *database) migrate() {
	d.t.Helper()
	d.admin("SET GLOBAL log_bin_trust_function_creators = 1;")
	d.app("CREATE TABLE "+shop+".t (i int)", "CREATE TABLE "+shop+".log (i int)",
		"CREATE VIEW "+shop+".v AS SELECT * FROM "+shop+".t",
		"CREATE TRIGGER "+shop+".tr AFTER INSERT ON "+shop+".t FOR EACH ROW INSERT INTO log /* no DELETE FROM t */ VALUES (NEW.i)")
}

func (d *database) useShop() {
	d.t.Helper()
	d.app("INSERT INTO "+shop+".t VALUES (1)", "SELECT * FROM "+shop+".v")
}

func definers(d *database) {
	file := d.start()
	d.admin("CREATE DATABASE " + shop + "; GRANT ALL ON " + shop + ".* TO {r};")
	d.migrate()
	d.app("CREATE PROCEDURE " + shop + ".p() DELETE FROM log")
	if d.kind == "mariadb" {
		d.admin("GRANT TRIGGER, SELECT ON " + shop + ".* TO {a};")
		d.rotate(6, "the procedure", file, "--dry-run")
		d.cure(file, "the trigger")
	} else {
		d.rotate(0, "ALTER VIEW", file, "--now")
	}
	d.useShop()
	d.app("CALL " + shop + ".p()")
}

func definersAfterInit(d *database) {
	d.admin("CREATE DATABASE " + shop + "; CREATE ROLE {r}; GRANT ALL ON " + shop + ".* TO {r};")
	file := d.start()
	d.migrate()
	for range 2 {
		d.rotate(0, "rotated", file, "--now")
		d.useShop()
	}
}

// narrowRights gives the definer no more than its trigger and its view need.
func narrowRights(d *database) {
	file := d.start()
	d.admin("CREATE DATABASE " + shop + "; GRANT ALL ON " + shop + ".* TO {r};")
	d.migrate()
	d.admin("GRANT TRIGGER, SELECT ON " + shop + ".t TO {a}; GRANT INSERT (i) ON " + shop + ".log TO {a};")
	d.rotate(0, "rotated", file, "--now")
	d.useShop()
}

func unfitMySQLUsers(d *database) {
	d.admin("CREATE ROLE {r}; GRANT SELECT ON dsv.* TO {r}; CREATE TABLE dsv.{r} (`i) ON ``x` int);")
	file := d.start()
	d.admin("REVOKE {r} FROM {b};")
	d.cure(file, "{b} does not act with the role")
	d.admin("GRANT INSERT (`i) ON ``x`), DELETE ON dsv.{r} TO {b};")
	d.cure(file, "{a} lacks rights")
	d.app("INSERT INTO dsv.{r} VALUES (1)", "DELETE FROM dsv.{r}")
	for _, harm := range []string{"{b} PASSWORD EXPIRE", "{b} PASSWORD EXPIRE", "{a} ACCOUNT LOCK", "{a} ACCOUNT LOCK"} { // idle, then published
		d.admin("ALTER USER " + harm + ";")
		d.rotate(6, "Run dsvctl rotate init", file, "--now")
		d.setUp(file)
		d.app("SELECT * FROM dsv.{r}")
	}
	d.makeLegacy()
	d.admin("GRANT PROCESS ON *.* TO {a}; SET GLOBAL TRANSACTION READ ONLY;")
	defer d.admin("SET GLOBAL TRANSACTION READ WRITE;")
	d.rotate(0, "lacks rights", file, "--now")
}

func todaysUser(d *database) {
	d.admin("CREATE USER {r}@'127.%' IDENTIFIED BY 'today' REQUIRE SSL WITH MAX_USER_CONNECTIONS 50; GRANT SELECT ON dsv.* TO {r}@'127.%';")
	d.put(d.secret, d.named(`{"username": "{r}", "password": "today"}`))
	file := d.file("rotate.yaml")
	d.admin(d.rotate(0, "run these statements", "init", file).stdout.String())
	d.rotate(6, "has no rights", file)
	d.admin("GRANT SELECT ON dsv.* TO {r};")
	d.rotate(0, "rotated", file)
	d.admin("ALTER USER {b} REQUIRE NONE WITH MAX_USER_CONNECTIONS 0;")
	d.rotate(6, "MAX_USER_CONNECTIONS 50", file, "--dry-run")
	d.cure(file, `{b} lacks the option "REQUIRE SSL"`)
}

func mySQLGetsPasswords(d *database) {
	d.keys = `symbols: "'\\"`
	if d.kind == "mariadb" {
		d.admin("INSTALL SONAME 'simple_password_check';")
		defer d.admin("UNINSTALL SONAME 'simple_password_check';")
		file := d.file("rotate.yaml")
		if d.server.ExecAsAdmin(d.ctx, d.rotate(0, "run these statements", "init", file).stdout.String()) == nil {
			d.t.Fatal("the server takes hashes")
		}
		d.rotate(6, "set send_password", file)
	}
	d.options = map[string]any{"send_password": true}
	d.rotate(0, "rotated", d.start(), "--now")
	d.checkOverlap("with send_password")
}

// readOnlyFirst has a former primary at the first address, which first lags and then is down.
func readOnlyFirst(d *database) {
	d.start()
	former := d.server.NewCopy(d.t)
	password := d.begin()
	d.keys = "timeout: " + waitTimeout.String()
	file := d.file("rotate.yaml", former.Config.Addresses[0], d.server.Config.Addresses[0])
	worker := d.dsvctl(d.token, "rotate", file)
	d.must(worker.Start())
	next := target.Credential{Username: d.users[1], Password: password}
	d.must(cluster.Retry(d.ctx, waitTimeout, func() error { return d.login(next) }))
	former.Kill()
	d.must(worker.Wait())
	d.rotate(0, "a former primary", file, "--now")
	d.checkOverlap("after a failover")
}
