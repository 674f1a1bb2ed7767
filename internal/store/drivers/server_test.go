package drivers_test

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/tests/kit/long"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// etcdctl returns a client for what an etcd admin does.
func (s *site) etcdctl(t *testing.T) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{Endpoints: s.client.Addresses, TLS: s.client.TLS("127.0.0.1"), Logger: zap.NewNop()})
	must(t, err)
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func (s *site) psql(t *testing.T, statement string) error {
	password, err := s.client.ReadPassword()
	must(t, err)
	conn, err := pgx.Connect(t.Context(), fmt.Sprintf("postgres://dsv:%s@%s/dsv", password, s.client.Addresses[0]))
	must(t, err)
	_, err = conn.Exec(t.Context(), statement)
	return errors.Join(err, conn.Close(t.Context()))
}

func (s *site) restartServer(t *testing.T, flags ...string) {
	s.server.Kill()
	s.server.Flags = flags
	must(t, s.server.Resume(t.Context()))
}

func testForeignWrite(t *testing.T, at *site) {
	st := at.open(t)
	w, err := st.Watch(t.Context())
	must(t, err)
	await(t, store.ErrMissed, func() error {
		must(t, put(st, "k", "v"))
		switch at.server.Config.Driver {
		case "etcd":
			_, err = at.etcdctl(t).Delete(t.Context(), "/"+at.client.Namespace+"/row/", clientv3.WithPrefix())
		case "postgres":
			err = at.psql(t, "DELETE FROM "+at.client.Namespace+".kv WHERE k > 'row'")
		default:
			t.Skip("this server reports no writes")
		}
		must(t, err)
		_, err = w.Take()
		return err
	})
}

func testWrongCredentials(t *testing.T, at *site) {
	if at.server.Config.Driver == "etcd" {
		long.Only(t) // Its client tries for seconds.
	}
	refused := func(s site, word string) {
		t.Helper()
		if _, err := s.tryConnect(t); err == nil || !strings.Contains(err.Error(), word) {
			t.Errorf("error %v, want one about the %s", err, word)
		}
	}
	otherHost := *at
	otherHost.client.TLS = func(string) *tls.Config { return at.client.TLS("another.example") }
	if at.server.Config.Verify == "" {
		refused(otherHost, "certificate")
	}
	if at.client.User != "" {
		at.client.Password = password("wrong")
		refused(*at, "password")
	}
}

func password(text string) func() (dsv.Secret, error) {
	return func() (dsv.Secret, error) { return dsv.SecretOf([]byte(text)), nil }
}

func testUnfitSettings(t *testing.T, at *site) {
	flags := map[string][]string{
		"etcd":     {"--max-txn-ops=128", "--max-request-bytes=1572864", "--max-request-bytes=9500000"},
		"postgres": {"--synchronous_commit=off", "--fsync=off"},
		"mysql":    {"--max_allowed_packet=1M", "--innodb_flush_log_at_trx_commit=2"},
	}[at.server.Config.Driver]
	// The conformance suite then runs with the lowest limit that the driver accepts.
	lowest := map[string][]string{"mysql": {"--max_allowed_packet=4M"}}
	defer at.restartServer(t, lowest[at.server.Config.Driver]...)
	for _, flag := range long.Choose(flags[:1], flags) {
		at.restartServer(t, flag)
		_, err := at.tryConnect(t)
		wantErr(t, err, driver.ErrMisconfigured)
		if name, _, _ := strings.Cut(flag[2:], "="); !strings.Contains(err.Error(), name) {
			t.Errorf("%q does not name %s", err, name)
		}
	}
}

// A user with rights on the namespace alone is enough, and the driver logs in again after a restart, a new password and
// a restore.
func TestEtcdUser(t *testing.T) {
	long.Only(t)
	t.Parallel()
	at := newSite(t, servers.New(t, "etcd", ""))
	ctx, admin := t.Context(), at.etcdctl(t)
	do := func(_ any, err error) { must(t, err) }
	for _, name := range []string{"root", "n1"} {
		do(admin.RoleAdd(ctx, name))
		do(admin.UserAdd(ctx, name, "secret"))
		do(admin.UserGrantRole(ctx, name, name))
	}
	prefix := "/" + at.client.Namespace + "/"
	do(admin.RoleGrantPermission(ctx, "n1", prefix, clientv3.GetPrefixRangeEnd(prefix), clientv3.PermissionType(clientv3.PermReadWrite)))
	do(admin.AuthEnable(ctx))
	at.server.Config.User = "root"
	at.server.Config.PasswordFile = filepath.Join(t.TempDir(), "password")
	must(t, os.WriteFile(at.server.Config.PasswordFile, []byte("secret"), 0o600))
	at.client.User = "n1"
	var current atomic.Value
	current.Store("secret")
	at.client.Password = func() (dsv.Secret, error) { return password(current.Load().(string))() }
	st := at.open(t)
	underLoad(t, st, func() {
		at.restartServer(t)
		at.restartServer(t) // The first start may bring a recent token back from etcd's log.
	})

	asRoot := clientv3.Config{Endpoints: at.client.Addresses, TLS: at.client.TLS("127.0.0.1"), Username: "root", Password: "secret"}
	root, err := clientv3.New(asRoot)
	must(t, err)
	do(root.UserChangePassword(ctx, "n1", "next")) // This revokes the user's tokens.
	must(t, root.Close())
	if _, err := at.tryConnect(t); !strings.Contains(fmt.Sprint(err), "password") {
		t.Errorf("with the old password: %v", err)
	}
	current.Store("next")
	await(t, nil, func() error { return put(st, "k", "v") })

	must(t, at.server.Backup(ctx))
	for i := range 100 {
		await(t, nil, func() error { return put(st, "k", fmt.Sprint(i)) })
	}
	must(t, st.Close())
	db := at.connect(t)
	read := func() error {
		soon, cancel := context.WithTimeout(ctx, 3*time.Second)
		defer cancel()
		_, err := db.Get(soon, [][]byte{[]byte(driver.HeadKey)})
		return err
	}
	await(t, nil, read) // Its token is newer than the backup.
	must(t, at.server.Restore(ctx))
	await(t, nil, read)
}
