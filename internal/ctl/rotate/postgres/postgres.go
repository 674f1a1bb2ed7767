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

	"github.com/dsvault/dsv/internal/base/lazy"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
)

const (
	defaultPort = 5432
	maxNameLen  = 63

	classRefused = "28" // of the SQLSTATEs for a login that is refused

	codeProtocol    = "08P01"
	codeNoPrivilege = "42501"
	codeTooMany     = "53300"
)

// poolerRefusal matches the refusals of PgBouncer, which gives all its errors one code.
var poolerRefusal = lazy.Regexp(`(?i)no such user|auth(entication)? failed|not permitted to log in`)

// Target is the key postgres of a rotation file.
type Target struct {
	target.SQL `yaml:",inline"`
}

// Complete checks the keys and fills in their defaults.
func (t *Target) Complete(dir string) error {
	return cmp.Or(t.SQL.Complete(dir, defaultPort, maxNameLen), target.CheckName("database", t.Database, maxNameLen))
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
	config.DialFunc = t.Dial
	config.LookupFunc = func(_ context.Context, host string) ([]string, error) { return []string{host}, nil } // Dial resolves it.
	config.Database = t.Database
	config.User = c.Username
	config.Password = c.Password
	config.RuntimeParams = map[string]string{"application_name": "dsvctl rotate", "client_encoding": "UTF8"}
	if config.TLSConfig, err = t.TLSFor(address); err != nil {
		return nil, err
	}
	conn, err := pgconn.ConnectConfig(ctx, config)
	if e, ok := errors.AsType[*pgconn.ConnectError](err); ok {
		return nil, e.Unwrap() // The rest repeats the user and the address.
	}
	return conn, err
}

func hasCode(err error, prefix string) bool {
	e, ok := errors.AsType[*pgconn.PgError](err)
	return ok && strings.HasPrefix(e.Code, prefix)
}

// session logs in, and calls use unless the server is a replica.
func (t *Target) session(ctx context.Context, address string, c target.Credential, use func(*pgconn.PgConn) error) error {
	var row []string
	conn, err := t.connect(ctx, address, c)
	if err == nil {
		defer conn.Close(ctx)
		row, err = queryRow(ctx, conn, 1, "SELECT pg_catalog.pg_is_in_recovery()") // A proxy may connect to the server only at the first query.
	}
	answer, _ := errors.AsType[*pgconn.PgError](err)
	switch {
	case hasCode(err, classRefused), hasCode(err, codeProtocol) && poolerRefusal().MatchString(answer.Message):
		return target.Refused(answer)
	case hasCode(err, codeNoPrivilege):
		return fmt.Errorf("%w. The role must have that right, and %s the role. Have an administrator run: %s", answer, c.Username, t.joinRole(c.Username))
	case hasCode(err, codeTooMany) && answer.Routine == "InitializeSessionUserId":
		lift := "ALTER ROLE " + identifier(c.Username) + " CONNECTION LIMIT -1;"
		return fmt.Errorf("%w. To lift the limit, have an administrator run: %s", answer, lift)
	case err != nil:
		return err
	case row[0] == "t":
		return target.ErrReplica
	}
	return use(conn)
}

// query returns rows of some width, with NULL as an empty text. It uses the simple protocol, which every pooler has.
func query(ctx context.Context, conn *pgconn.PgConn, width int, statement string) (rows [][]string, _ error) {
	results, err := conn.Exec(ctx, statement).ReadAll()
	if err != nil {
		return nil, err
	}
	for _, result := range results {
		for _, row := range result.Rows {
			if len(row) != width {
				return nil, fmt.Errorf("the server answers with %d columns instead of %d", len(row), width)
			}
			rows = append(rows, lists.Map(row, func(value []byte) string { return string(value) }))
		}
	}
	return rows, nil
}

func queryRow(ctx context.Context, conn *pgconn.PgConn, width int, statement string) ([]string, error) {
	rows, err := query(ctx, conn, width, statement)
	if err != nil {
		return nil, err
	}
	if len(rows) != 1 {
		return nil, fmt.Errorf("the server answers with %d rows instead of one", len(rows))
	}
	return rows[0], nil
}

// Test implements target.Target.
func (t *Target) Test(ctx context.Context, c target.Credential) error {
	return t.TestEach(func(address string) error {
		return t.session(ctx, address, c, func(*pgconn.PgConn) error { return nil })
	})
}

// lockUser begins the transaction of a change. The user leaves the shared role, which may not alter it. The new
// password will be published, so a crash of the server must not undo the commit.
const lockUser = `BEGIN READ WRITE;
SET LOCAL idle_in_transaction_session_timeout = %d;
SET LOCAL ROLE NONE;
SELECT pg_catalog.set_config('synchronous_commit', 'on', true) WHERE pg_catalog.current_setting('synchronous_commit') = 'off';
SELECT pg_catalog.pg_advisory_xact_lock(%d)`

// Set implements target.Target.
// A connection stays open after its password has changed, so only the lock keeps a stale worker out.
func (t *Target) Set(ctx context.Context, c target.Change) error {
	idle := target.Credential{Username: c.To.Username, Password: c.Old}
	_, err := t.AtPrimary(func(address string) error {
		return t.session(ctx, address, idle, func(conn *pgconn.PgConn) error { return t.change(ctx, conn, c) })
	})
	return err
}

func (t *Target) change(ctx context.Context, conn *pgconn.PgConn, c target.Change) error {
	alter := "ALTER ROLE SESSION_USER PASSWORD " + t.password(c.To) + "; COMMIT"
	lock := fnv.New64a()
	lock.Write([]byte("dsvctl rotate " + c.To.Username))
	if err := conn.Exec(ctx, fmt.Sprintf(lockUser, target.LockTimeout.Milliseconds(), lock.Sum64()>>1)).Close(); err != nil {
		return err
	}
	if err := c.Wanted(ctx); err != nil {
		return err
	}
	err := conn.Exec(ctx, alter).Close()
	if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.SeverityUnlocalized == "ERROR" && !t.SendPassword {
		return fmt.Errorf("%w. If the server refuses hashes, set send_password: true", err)
	}
	return err
}
