package rotation

import (
	"context"
	"os"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

func TestRedisAsPeopleHaveIt(t *testing.T) {
	scenarios{
		"no aclfile": noACLFile, "a legacy setup": legacyRewrite, "lost passwords": lostPasswords, "a disabled user": disabledUser,
		"a late restoration": lateRestoration, "a Sentinel": sentinel,
		"an aclfile without the default user": openDefaultUser, "a default user for probes": defaultUserForProbes,
		"a server that never had a password": openOnPurpose,
	}.on(t, "redis", "valkey")
}

var noRewrite = map[string]any{"config_rewrite": nil}

func (d *database) restart() {
	d.t.Helper()
	d.server.Kill()
	d.must(d.server.Resume(d.ctx))
}

func noACLFile(d *database) {
	d.options = noRewrite
	first := d.server.Config.Addresses[0]
	bare := d.server.NewRedis(d.t, "--user", d.users[0], "on", ">today")
	both := d.file("both.yaml", first, bare.Config.Addresses[0])
	d.rotate(6, "no aclfile", "init", both)
	if _, err := d.owner.Head(d.ctx, d.record, nil); err == nil {
		d.t.Error("a record was written")
	}
	d.rotate(0, "rotated", d.start(first), "--now")
	d.rotate(6, "no aclfile", both, "--now")
	d.server = bare
	if d.login(d.credential(0)) == nil {
		d.t.Error("a server that cannot save was changed")
	}
	d.restart()
}

// openDefaultUser gives an empty aclfile to a server with requirepass, which then lets anybody in.
func openDefaultUser(d *database) {
	d.server = d.server.NewRedis(d.t)
	file := d.start()
	aclFile := d.server.UseEmptyACLFile(d.t)
	saved := func() string {
		text, err := os.ReadFile(aclFile)
		d.must(err)
		return string(text)
	}

	const cause = "ignores requirepass"
	d.rotate(0, cause, file) // Nothing is due, and programs get their password back.
	d.must(d.login(d.credential(0)))
	for _, args := range [][]string{{"init", file}, {file, "--now"}, {file, "--now", "--dry-run"}} {
		d.rotate(6, cause, args...)
	}
	if saved() != "" {
		d.t.Fatalf("an open server has saved its users: %s", saved())
	}

	d.admin("ACL SETUSER default >" + d.adminPassword())
	d.rotate(0, "rotated", file, "--now")
	if strings.Contains(saved(), "nopass") {
		d.t.Errorf("the aclfile has a user without a password: %s", saved())
	}
	d.restart()
	d.checkOverlap("after a restart")
}

// defaultUserForProbes leaves strangers the one command that a health check needs.
func defaultUserForProbes(d *database) {
	d.server = d.server.NewRedis(d.t)
	d.options = map[string]any{"admin": "operator"}
	d.admin("ACL SETUSER operator on +@all >" + d.adminPassword())
	file := d.start()
	d.admin("ACL SETUSER default nopass -@all +ping")
	d.rotate(0, "rotated", file, "--now")
}

// openOnPurpose is a server that relies on its network or on client certificates.
func openOnPurpose(d *database) {
	d.server = d.server.NewRedis(d.t)
	file := d.start()
	d.admin("CONFIG SET requirepass \"\"")
	d.rotate(0, "without a password", file, "--now")
	d.checkOverlap("after a rotation")
}

func (d *database) adminPassword() string {
	password, err := os.ReadFile(d.server.Config.PasswordFile)
	d.must(err)
	return string(password)
}

func legacyRewrite(d *database) {
	d.start()
	d.makeLegacy()
	d.options = noRewrite
	for range 2 {
		d.rotate(0, "keeps a server from starting", d.file("rotate.yaml"), "--now")
	}
	d.options = map[string]any{"config_rewrite": false}
	d.rotate(6, "no aclfile", d.file("rotate.yaml"), "--now")
	d.restart()
	d.checkOverlap("after a restart")
}

func lostPasswords(d *database) {
	file := d.start()
	d.rotate(0, "rotated", file, "--now")
	d.admin("ACL SETUSER {a} resetpass >today")
	d.rotate(6, "refused", file, "--dry-run")
	d.rotate(0, "which is restored", file)
	d.restart()
	d.checkOverlap("after a restoration")
	d.must(d.login(target.Credential{Username: d.users[0], Password: "today"}))

	d.begin()
	d.admin("ACL DELUSER {a}")
	d.rotate(0, "may run no command", file)
	d.checkOverlap("after a loss during a rotation")

	d.must(d.server.Backup(d.ctx))
	d.rotate(0, "rotated", file, "--now")
	d.must(d.server.Restore(d.ctx))
	d.setUp(file)
	d.restart()
	d.checkOverlap("after the line of init and a pass")
}

func disabledUser(d *database) {
	file := d.start()
	d.admin("ACL SETUSER {a} off resetpass")
	d.rotate(6, "needs setup", file)
	if d.login(d.credential(0)) == nil {
		d.t.Error("a pass has enabled the user")
	}
}

// lateRestoration has other workers rotate twice, after one has read the record and before it adds the password.
func lateRestoration(d *database) {
	file := d.start()
	entries, err := rotate.ReadFile(file)
	d.must(err)
	d.admin("ACL SETUSER {a} resetpass")
	entries[0].Target.(target.Volatile).Restore(d.ctx, target.Restoration{
		Published: d.credential(1),
		Valid: func(context.Context) ([]target.Credential, error) {
			valid := []target.Credential{d.credential(0)}
			for d.head().Version < 3 {
				d.rotate(0, "rotated", file, "--now")
			}
			return valid, nil
		},
	})
	d.restart()
	d.checkOverlap("after a late restoration")
	if login(d.ctx, d.kind, d.server.Config.Addresses[0], d.server.Config.CA, d.credential(1)) == nil {
		d.t.Error("a password that has ended is back")
	}
}

func sentinel(d *database) {
	d.options = noRewrite
	d.server = d.server.NewRedis(d.t, "--sentinel")
	d.rotate(0, "rotated", d.start(), "--now")
	d.restart()
	d.checkOverlap("after a restart")
}
