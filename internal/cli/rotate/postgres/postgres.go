// Package postgres rotates the passwords of two PostgreSQL users. Each changes its own, so no administrator is needed.
package postgres

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"net"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/dsvault/dsv/internal/cli/rotate/target"
)

const (
	defaultPort = 5432
	longestName = 63

	classRefused = "28" // of the SQLSTATEs for a login that is refused
)

// Target is the key postgres of a rotation file.
type Target struct {
	target.SQL `yaml:",inline"`
}

// Complete checks the keys and fills in their defaults.
func (t *Target) Complete(dir string) error {
	return cmp.Or(t.SQL.Complete(dir, defaultPort, longestName), target.CheckName("database", t.Database, longestName))
}

// connect takes nothing from the PG* variables or from ~/.pgpass, which could send a password elsewhere.
func (t *Target) connect(ctx context.Context, address string, c target.Credential) (*pgconn.PgConn, error) {
	config, err := pgconn.ParseConfig("host=localhost port=5432 sslmode=disable sslrootcert='' sslnegotiation=postgres target_session_attrs=any")
	if err != nil {
		return nil, err
	}
	host, port, _ := net.SplitHostPort(address)
	number, _ := strconv.ParseUint(port, 10, 16)
	config.Host = host
	config.Port = uint16(number)
	config.Database = t.Database
	config.User = c.Username
	config.Password = c.Password
	config.RuntimeParams = map[string]string{"application_name": "dsvctl rotate", "client_encoding": "UTF8"}
	if config.TLSConfig, err = t.TLSFor(address); err != nil {
		return nil, err
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && strings.HasPrefix(e.Code, classRefused) {
		return nil, target.Refused(e)
	}
	if e, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		return nil, e.Unwrap() // The rest repeats the user and the address.
	}
	return conn, err
}

// Test implements target.Target.
func (t *Target) Test(ctx context.Context, c target.Credential) error {
	return t.Each(func(address string) error {
		conn, err := t.connect(ctx, address, c)
		if err != nil {
			return err
		}
		defer conn.Close(ctx)
		return conn.Ping(ctx) // A proxy may reach the server only now.
	})
}

// lockUser begins the transaction of a change. The user leaves the shared role, which may not alter it. The new
// password will be published, so a crash of the server must not undo the commit.
const lockUser = `BEGIN;
SET LOCAL idle_in_transaction_session_timeout = %d;
SET LOCAL ROLE NONE;
SELECT pg_catalog.set_config('synchronous_commit', 'on', true) WHERE pg_catalog.current_setting('synchronous_commit') = 'off';
SELECT pg_catalog.pg_advisory_xact_lock(%d)`

// Set implements target.Target. A connection outlives its password, so only the lock keeps a late worker out.
func (t *Target) Set(ctx context.Context, c target.Change) error {
	conn, err := t.connect(ctx, t.Addresses[0], target.Credential{Username: c.To.Username, Password: c.Old})
	if err != nil {
		return err
	}
	defer conn.Close(ctx)
	alter := "ALTER ROLE SESSION_USER PASSWORD '" + verifier(c.To.Password) + "'; COMMIT"
	lock := fnv.New64a()
	lock.Write([]byte("dsvctl rotate " + c.To.Username))
	if err := conn.Exec(ctx, fmt.Sprintf(lockUser, target.LockTimeout.Milliseconds(), lock.Sum64()>>1)).Close(); err != nil {
		return err
	}
	if err := c.Wanted(ctx); err != nil {
		return err
	}
	return conn.Exec(ctx, alter).Close()
}

// Inspect implements target.Database. Without the shared role, each user would own the tables that it creates.
func (t *Target) Inspect(ctx context.Context, valid []target.Credential) error {
	for _, c := range valid {
		role, err := t.roleOf(ctx, c)
		if err != nil {
			return err
		}
		if role != t.Role {
			return fmt.Errorf("%s does not act as the role %s. Have an administrator run: %s", c.Username, t.Role, t.joinRole(c.Username))
		}
	}
	return nil
}

func (t *Target) roleOf(ctx context.Context, c target.Credential) (string, error) {
	conn, err := t.connect(ctx, t.Addresses[0], c)
	if err != nil {
		return "", err
	}
	defer conn.Close(ctx)
	results, err := conn.Exec(ctx, "SELECT current_user").ReadAll()
	if err != nil {
		return "", err
	}
	if len(results) != 1 || len(results[0].Rows) != 1 || len(results[0].Rows[0]) != 1 {
		return "", errors.New("the server does not say who the current user is")
	}
	return string(results[0].Rows[0][0]), nil
}
