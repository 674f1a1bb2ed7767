// Package sqltable implements the reads and commits of driver.DB on one SQL table with the binary columns k and v.
package sqltable

import (
	"context"
	"database/sql"
	sqldriver "database/sql/driver"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Dialect is what differs between SQL databases.
type Dialect struct {
	BeginRead  string           // begins a transaction whose reads all see one state
	BeginWrite string           // begins a transaction that writes; "" if its first statement does
	OnConflict string           // follows an INSERT, and makes it replace v
	Numbered   bool             // placeholders are $1, $2 and so on, and not ?
	Arrays     bool             // a list can be one argument, so that one prepared statement serves all lengths
	IsFull     func(error) bool // reports whether an error is for lack of space
}

const (
	// IdleWriterTimeout is when a server should end an idle session of the pool for writes. A client that was cut off
	// in a commit locks the head until then.
	IdleWriterTimeout = 20 * time.Second

	idleReaders     = 18
	rollbackTimeout = 3 * time.Second
)

// Table is a table of keys and values.
type Table struct {
	name          string
	dialect       Dialect
	reads, writes *sql.DB
	prepared      sync.Map // the *sql.Stmt of reads, by their templates

	get, scan, count, insertHead, updateHead string
}

// New returns the table with the given quoted name. It owns both pools. They are apart because sessions that write need
// other settings: see IdleWriterTimeout.
func New(name string, dialect Dialect, reads, writes *sql.DB) *Table {
	reads.SetMaxIdleConns(idleReaders)
	reads.SetConnMaxIdleTime(time.Minute)
	writes.SetConnMaxIdleTime(IdleWriterTimeout / 4)
	t := &Table{name: name, dialect: dialect, reads: reads, writes: writes}
	t.get = t.statement("SELECT v FROM %s WHERE k = ?")
	t.scan = t.statement("SELECT k, v FROM %s WHERE k >= ? AND k < ? ORDER BY k LIMIT ?")
	t.count = t.statement("SELECT COUNT(*) FROM %s WHERE k >= ? AND k < ?")
	t.insertHead = t.statement("INSERT INTO %s (v, k) VALUES (?, ?)")
	t.updateHead = t.statement("UPDATE %s SET v = ? WHERE k = ? AND v = ?")
	return t
}

// statement puts the name of the table and the placeholders of the dialect into a template.
func (t *Table) statement(template string) string {
	if !t.dialect.Numbered {
		return fmt.Sprintf(template, t.name)
	}
	var numbered strings.Builder
	for i, part := range strings.Split(template, "?") {
		if i > 0 {
			numbered.WriteString("$" + strconv.Itoa(i))
		}
		numbered.WriteString(part)
	}
	return fmt.Sprintf(numbered.String(), t.name)
}

// Close implements driver.DB.
func (t *Table) Close() error { return errors.Join(t.reads.Close(), t.writes.Close()) }

// begin starts a transaction on a connection of its own. A sql.Tx would not do: it has one context for its whole
// life, and none for its commit.
func begin(ctx context.Context, pool *sql.DB, statement string) (*sql.Conn, error) {
	conn, err := pool.Conn(ctx)
	if err != nil || statement == "" {
		return conn, err
	}
	if _, err := conn.ExecContext(ctx, statement); err != nil {
		discard(conn)
		return nil, err
	}
	return conn, nil
}

// end ends a transaction with a statement, and gives up its connection.
func end(ctx context.Context, conn *sql.Conn, statement string) error {
	if _, err := conn.ExecContext(ctx, statement); err != nil {
		discard(conn)
		return err
	}
	return conn.Close()
}

// discard closes a connection for good, which rolls its transaction back. After a failover, the next connection
// reaches the new primary.
func discard(conn *sql.Conn) {
	_ = conn.Raw(func(any) error { return sqldriver.ErrBadConn })
}
