// Package postgres is the store's driver for PostgreSQL. A namespace is a schema with the table kv.
package postgres

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/url"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/dsvault/dsv/internal/store/driver"
	"github.com/dsvault/dsv/internal/store/sqltable"
)

const codeDiskFull = "53100"

var dialect = sqltable.Dialect{
	BeginRead:  "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY",
	BeginWrite: "BEGIN ISOLATION LEVEL READ COMMITTED",
	OnConflict: "ON CONFLICT (k) DO UPDATE SET v = excluded.v",
	Numbered:   true,
	Arrays:     true,
	IsFull: func(err error) bool {
		e, ok := errors.AsType[*pgconn.PgError](err)
		return ok && e.Code == codeDiskFull
	},
}

// createTable is a format for the schema's name. Sealed values do not compress, hence EXTERNAL. The trigger skips the
// node's own commits, since NOTIFY makes the commits of a whole server take turns.
const createTable = `
CREATE TABLE %[1]s.kv (k bytea PRIMARY KEY, v bytea NOT NULL);
ALTER TABLE %[1]s.kv ALTER v SET STORAGE EXTERNAL;
CREATE OR REPLACE FUNCTION %[1]s.notify_node() RETURNS trigger LANGUAGE plpgsql AS
	$$ BEGIN PERFORM pg_notify(TG_TABLE_SCHEMA, ''); RETURN NULL; END $$;
CREATE TRIGGER notify_node AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON %[1]s.kv
	FOR EACH STATEMENT WHEN (current_setting('dsv.writer', true) IS DISTINCT FROM 'on')
	EXECUTE FUNCTION %[1]s.notify_node()`

type database struct {
	*sqltable.Table
	pool   *sql.DB
	schema string // quoted; also the channel of notifications
	server string
}

// Open implements driver.Open.
func Open(ctx context.Context, cfg driver.Config) (driver.DB, error) {
	address := url.URL{
		Scheme:   "postgres",
		User:     url.User(cfg.User),
		Host:     cfg.Addresses[0],
		Path:     "/" + cfg.Database,
		RawQuery: "sslmode=disable&target_session_attrs=read-write&application_name=dsvnode",
	}
	reader, err := pgx.ParseConfig(address.String())
	if err != nil {
		return nil, err
	}
	if cfg.TLS != nil {
		reader.TLSConfig = cfg.TLS(reader.Host)
	}
	// Every statement is best served by walking the index, also if it was planned while the table was empty.
	reader.RuntimeParams["enable_seqscan"] = "off"
	reader.RuntimeParams["enable_bitmapscan"] = "off"
	reader.RuntimeParams["plan_cache_mode"] = "force_generic_plan"
	reader.RuntimeParams["default_transaction_isolation"] = "read committed"
	writer := reader.Copy()
	writer.RuntimeParams["dsv.writer"] = "on"
	writer.RuntimeParams["idle_in_transaction_session_timeout"] = fmt.Sprint(sqltable.IdleWriterTimeout.Milliseconds())
	login := stdlib.OptionBeforeConnect(func(_ context.Context, c *pgx.ConnConfig) (err error) {
		c.Password, err = cfg.ReadPassword()
		return err
	})

	db := &database{pool: stdlib.OpenDB(*reader, login), schema: pgx.Identifier{cfg.Namespace}.Sanitize()}
	db.Table = sqltable.New(db.schema+".kv", dialect, db.pool, stdlib.OpenDB(*writer, login))
	err = db.checkSettings(ctx)
	if err == nil {
		err = db.create(ctx)
	}
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	err = db.pool.QueryRowContext(ctx, "SELECT system_identifier::text FROM pg_control_system()").Scan(&db.server)
	if err != nil {
		db.server = cfg.Addresses[0] // A database administrator can deny access to that function.
	}
	return db, nil
}

// checkSettings checks only durability, since no setting bounds the size of a commit.
func (db *database) checkSettings(ctx context.Context) error {
	for _, name := range []string{"fsync", "synchronous_commit"} {
		var value string
		if err := db.pool.QueryRowContext(ctx, "SELECT current_setting($1)", name).Scan(&value); err != nil {
			return err
		}
		if value == "off" {
			return fmt.Errorf("%w: %s is off, so it can lose commits. Set it to on", driver.ErrMisconfigured, name)
		}
	}
	return nil
}

// create makes what is missing. IF NOT EXISTS would need the right to create even what exists.
func (db *database) create(ctx context.Context) error {
	const query = "SELECT to_regnamespace($1) IS NOT NULL, to_regclass($2) IS NOT NULL"
	var hasSchema, hasTable bool
	err := db.pool.QueryRowContext(ctx, query, db.schema, db.schema+".kv").Scan(&hasSchema, &hasTable)
	if err == nil && !hasSchema {
		_, err = db.pool.ExecContext(ctx, "CREATE SCHEMA "+db.schema)
	}
	if err == nil && !hasTable {
		_, err = db.pool.ExecContext(ctx, fmt.Sprintf(createTable, db.schema))
	}
	return err
}

func (db *database) Server() string { return db.server }

func (db *database) Watch(ctx context.Context, changed func()) error {
	pooled, err := db.pool.Conn(ctx)
	if err != nil {
		return err
	}
	defer pooled.Close()
	return pooled.Raw(func(raw any) error {
		conn := raw.(*stdlib.Conn).Conn()
		defer conn.Close(ctx) // A connection that listens must not be used again.
		_, err := conn.Exec(ctx, "LISTEN "+db.schema)
		for err == nil {
			changed()
			_, err = conn.WaitForNotification(ctx)
		}
		return err
	})
}
