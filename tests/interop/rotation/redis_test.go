package rotation

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/dsvault/dsv/internal/cli/rotate"
	"github.com/dsvault/dsv/internal/cli/rotate/target"
	"github.com/dsvault/dsv/tests/compat/release"
	"github.com/dsvault/dsv/tests/kit/long"
)

func TestRedisAsPeopleHaveIt(t *testing.T) {
	scenarios{
		"no aclfile": noACLFile, "a legacy setup": legacyRewrite, "lost passwords": lostPasswords, "a disabled user": disabledUser,
		"a late restoration": lateRestoration, "a Sentinel": sentinel, "a worker of 0.4": earlierWorker,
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

func earlierWorker(d *database) {
	t := d.t.(*testing.T)
	long.Only(t)
	d.start()
	d.options = noRewrite
	file := d.file("rotate.yaml")
	worker := d.dsvctl(d.token, "rotate", file, "--now")
	worker.Path = filepath.Join(release.Named("0.4").Bin(t), "dsvctl")
	d.must(worker.run())
	d.rotate(0, "keeps a server from starting", file, "--now")
	d.checkOverlap("after workers of both releases")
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
