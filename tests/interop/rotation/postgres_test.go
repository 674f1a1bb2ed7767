package rotation

import (
	"strings"
	"testing"
)

func TestPostgresAsPeopleHaveIt(t *testing.T) {
	scenarios{
		"settings": postgresSettings, "harmless settings": harmlessSettings, "unfit users": unfitPostgresUsers,
		"PgBouncer": pgBouncerFirst, "send_password": postgresGetsPasswords,
	}.on(t, "postgres")
}

// wantSetting takes the value as an expression.
func (d *database) wantSetting(name, value string) {
	d.t.Helper()
	d.app("DO $t$ BEGIN ASSERT current_setting('" + name + "') = " + value + ", current_setting('" + name + "'); END $t$")
}

func postgresSettings(d *database) {
	const text = `E'it''s = \\ $do$ %s\n; DROP ROLE x; --'`
	const path = `"$user", "A, ""b""; c", sales`
	d.admin(`CREATE USER {r}; ALTER ROLE {r} SET search_path = ` + path + `; ALTER ROLE {r} SET app.note = ` + text + `;
		ALTER ROLE {r} SET lock_timeout = '1h'; ALTER ROLE {r} IN DATABASE dsv SET lock_timeout = '2h';`)
	file := d.start()
	check := func() {
		d.t.Helper()
		d.wantSetting("search_path", "'"+path+"'")
		d.wantSetting("app.note", text)
		d.wantSetting("lock_timeout", "'2h'")
	}
	check()
	d.rotate(0, "rotated", file, "--now")
	check()

	d.admin("ALTER ROLE {a} RESET ALL; ALTER ROLE {a} IN DATABASE dsv RESET ALL;")
	d.rotate(6, "search_path", file, "--dry-run")
	d.rotate(6, "search_path", file, "--now")
	d.checkOverlap("after a finding")
	d.cure(file, `{a} lacks the setting "search_path"`)
	check()

	d.admin("ALTER ROLE {b} IN DATABASE dsv SET search_path = other; ALTER ROLE {b} SET default_transaction_read_only = on;")
	d.begin()
	d.cure(file, `{b} has the setting "default_transaction_read_only"`)
	check()
}

func harmlessSettings(d *database) {
	file := d.start()
	d.admin(`ALTER ROLE {r} SET search_path = unused; ALTER ROLE {a} SET application_name = a; ALTER ROLE {a} SET enable_seqscan = true;
		ALTER ROLE {a} SET lock_timeout = '1h'; ALTER ROLE {b} IN DATABASE dsv SET lock_timeout = '60min';
		ALTER ROLE {a} IN DATABASE postgres SET work_mem = '9MB'; ALTER ROLE {a} RESET role; ALTER ROLE {b} RESET role;
		ALTER ROLE {a} SET default_transaction_read_only = on; ALTER ROLE {b} SET default_transaction_read_only = on;`)
	d.rotate(0, `lacks the setting "search_path"`, file, "--now")
	d.makeLegacy()
	d.admin("ALTER ROLE {b} SET random_page_cost = 2;")
	d.rotate(0, "random_page_cost", file, "--now")
	d.checkOverlap("with read-only users")
}

func unfitPostgresUsers(d *database) {
	file := d.start()
	d.admin("REVOKE {r} FROM {b};")
	d.cure(file, "{b} does not act as the role")
	d.admin("ALTER ROLE {a} CONNECTION LIMIT 0;")
	d.cure(file, "too many connections")
	for _, harm := range []string{"{a} VALID UNTIL '2020-01-01'", "{b} NOLOGIN VALID UNTIL '2020-01-01'"} {
		d.admin("ALTER ROLE " + harm + ";")
		d.rotate(6, "Run dsvctl rotate init", file, "--now")
		d.setUp(file)
		d.checkOverlap(harm)
	}
}

func pgBouncerFirst(d *database) {
	file := d.start(d.server.NewPgBouncer(d.t).Config.Addresses...)
	d.rotate(0, "rotated", file, "--now")
	d.admin("ALTER ROLE {a} PASSWORD '" + d.begin() + "';")
	d.rotate(0, "rotated", file)
	d.admin("REVOKE {r} FROM {b};") // Its pooled connection still acts as the role.
	d.cure(file, "{b} does not act as the role")
	d.checkOverlap("through PgBouncer")
}

func postgresGetsPasswords(d *database) {
	d.options = map[string]any{"send_password": true}
	d.keys = `symbols: "'\\"`
	before := len(d.server.Log())
	d.rotate(0, "rotated", d.start(), "--now")
	d.checkOverlap("with send_password")
	if log := d.server.Log()[before:]; strings.Contains(log, "SCRAM-SHA-256$") || !strings.Contains(log, "SESSION_USER PASSWORD") {
		d.t.Errorf("the server has got a hash, or no change:\n%s", log)
	}
}

func TestPostgresFailover(t *testing.T) { scenarios{"a standby": postgresFailover}.on(t, "postgres") }

func postgresFailover(d *database) {
	d.start()
	standby := d.server.NewStandby(d.t)
	old := d.server.Config.Addresses[0]
	d.keys = "timeout: " + waitTimeout.String()
	file := d.file("rotate.yaml", standby.Config.Addresses[0], old)
	d.rotate(0, "rotated", file, "--now")

	d.must(standby.ExecAsAdmin(d.ctx, `SELECT pg_wal_replay_pause();
		DO $$ BEGIN WHILE pg_get_wal_replay_pause_state() <> 'paused' LOOP PERFORM pg_sleep(0.02); END LOOP; END $$;`))
	d.rotate(0, "rotated", d.file("alone.yaml"), "--now")
	if said := d.rotate(6, "a replica lags", file).said(); strings.Contains(said, "needs setup") {
		d.t.Errorf("a lag asks for an administrator:\n%s", said)
	}
	d.must(standby.ExecAsAdmin(d.ctx, "SELECT pg_wal_replay_resume();"))
	d.begin()
	d.rotate(0, "rotated", file)

	d.server.Kill()
	d.server = standby
	d.admin("SELECT pg_promote();")
	d.rotate(6, "take it out of addresses", file, "--now")
	d.rotate(0, "a former primary", d.file("rotate.yaml", old, standby.Config.Addresses[0]), "--now")
	d.checkOverlap("after a failover")
}
