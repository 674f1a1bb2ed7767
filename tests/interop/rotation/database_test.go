package rotation

import (
	"cmp"
	"context"
	"crypto/tls"
	"database/sql"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"testing"

	"github.com/go-sql-driver/mysql"
	"github.com/gomodule/redigo/redis"
	"github.com/jackc/pgx/v5"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// database is a site with a real server.
type database struct {
	*site
	server  *servers.Server
	kind    string
	users   []string
	role    string
	ca      string         // if set, the file trusts it in the place of the server's
	keys    string         // further lines of the secret's entry
	options map[string]any // further keys of the target; nil removes one
}

// eachServer runs a test on each server that DSV_TEST_ROTATION lists.
func eachServer(t *testing.T, newSite func(testing.TB) *site, test func(*testing.T, *database)) {
	for _, kind := range servers.Targets {
		t.Run(kind, func(t *testing.T) {
			server := servers.NewTarget(t, kind)
			test(t, &database{site: newSite(t), server: server, kind: kind, users: []string{"app_a", "app_b"}, role: "app"})
		})
	}
}

func (d *database) isSQL() bool { return d.kind != "redis" && d.kind != "valkey" }

// file writes a rotation file that reaches the server at some addresses, or at its own.
func (d *database) file(name string, addresses ...string) string {
	if addresses == nil {
		addresses = d.server.Config.Addresses
	}
	keys := map[string]any{"addresses": addresses, "ca": cmp.Or(d.ca, d.server.Config.CA)}
	if d.isSQL() {
		keys["users"] = d.users
		keys["role"] = d.role
	} else {
		keys["user"] = d.users[0]
		keys["admin_password_file"] = d.server.Config.PasswordFile
		keys["config_rewrite"] = true
	}
	if d.kind == "postgres" {
		keys["database"] = "dsv"
	}
	maps.Copy(keys, d.options)
	maps.DeleteFunc(keys, func(_ string, value any) bool { return value == nil })
	block, err := json.Marshal(keys)
	d.must(err)
	return d.write(name, fmt.Sprintf("secrets:\n  %s:\n    every: 30d\n    %s: %s\n    %s\n", d.secret, d.kind, block, d.keys))
}

// setUp runs rotate init, the statements that it prints, and a pass.
func (d *database) setUp(file string, flags ...string) (statements string) {
	d.t.Helper()
	statements = d.rotate(0, "run these statements", append([]string{"init", file}, flags...)...).stdout.String()
	d.must(d.server.ExecAsAdmin(d.ctx, statements))
	d.rotate(0, d.secret.String(), file)
	return statements
}

// login tries a credential at every address.
func (d *database) login(c target.Credential) error {
	for _, address := range d.server.Config.Addresses {
		if err := login(d.ctx, d.kind, address, d.server.Config.CA, c); err != nil {
			return err
		}
	}
	return nil
}

// checkOverlap fails unless exactly the last two versions work.
func (d *database) checkOverlap(when string) {
	d.t.Helper()
	last := d.head().Version
	for version := max(last, 3) - 2; version <= last; version++ {
		if err := d.login(d.credential(version)); (err == nil) != (version+2 > last) {
			d.t.Fatalf("%s: the login with version %d of %d: %v", when, version, last, err)
		}
	}
}

// login connects as an application would, with none of the code under test.
func login(ctx context.Context, kind, address, ca string, c target.Credential, statements ...string) error {
	trust, err := identity.HTTPClientTLS(ca)
	if err != nil {
		return err
	}
	host, port, _ := net.SplitHostPort(address)
	secure := &tls.Config{RootCAs: trust.RootCAs, ServerName: host}
	switch kind {
	case "postgres":
		config, err := pgx.ParseConfig("dbname=dsv sslmode=disable host=" + host + " port=" + port)
		if err != nil {
			return err
		}
		config.User, config.Password, config.TLSConfig = c.Username, c.Password, secure
		conn, err := pgx.ConnectConfig(ctx, config)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		for _, statement := range statements {
			if _, err := conn.Exec(ctx, statement); err != nil {
				return err
			}
		}
		return nil
	case "mysql", "mariadb":
		config := mysql.NewConfig()
		config.Addr, config.User, config.Passwd, config.TLS = address, c.Username, c.Password, secure
		connector, err := mysql.NewConnector(config)
		if err != nil {
			return err
		}
		db := sql.OpenDB(connector)
		defer db.Close()
		for _, statement := range statements {
			if _, err := db.ExecContext(ctx, statement); err != nil {
				return err
			}
		}
		return db.PingContext(ctx)
	}
	conn, err := redis.DialContext(ctx, "tcp", address, redis.DialUseTLS(true), redis.DialTLSConfig(secure),
		redis.DialUsername(c.Username), redis.DialPassword(c.Password))
	if err == nil {
		_ = conn.Close()
	}
	return err
}
