package sqltable

import (
	"context"
	"database/sql"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// A statement ends with the row that reaches one of these bounds.
const (
	statementRows  = 128
	statementBytes = 512 << 10
)

// Commit implements driver.DB.
func (t *Table) Commit(ctx context.Context, old, head []byte, rows []store.Row) error {
	return t.markFull(t.commit(ctx, old, head, rows))
}

// CommitStatement is Commit for a database that can do it all in one statement. The statement must affect one row if it
// has replaced the head, and otherwise write nothing.
func (t *Table) CommitStatement(ctx context.Context, statement string, args ...any) error {
	conn, err := t.writes.Conn(ctx)
	if err != nil {
		return err
	}
	if err := headReplaced(conn.ExecContext(ctx, statement, args...)); err != nil {
		discard(conn)
		return t.markFull(err)
	}
	return conn.Close()
}

func (t *Table) markFull(err error) error {
	if t.dialect.IsFull(err) {
		return fmt.Errorf("%w: %w", store.ErrDiskFull, err)
	}
	return err
}

func (t *Table) commit(ctx context.Context, old, head []byte, rows []store.Row) error {
	conn, err := begin(ctx, t.writes, t.dialect.BeginWrite)
	if err != nil {
		return err
	}
	// The head comes first, since its lock orders all writers.
	err = t.replaceHead(ctx, conn, old, head)
	if err == nil {
		err = t.deleteRows(ctx, conn, rows)
	}
	if err == nil {
		err = t.putRows(ctx, conn, rows)
	}
	if err != nil {
		discard(conn)
		return err
	}
	return end(ctx, conn, "COMMIT")
}

func (t *Table) replaceHead(ctx context.Context, conn *sql.Conn, old, head []byte) error {
	key := []byte(driver.HeadKey)
	if old == nil {
		_, err := conn.ExecContext(ctx, t.insertHead, head, key)
		return err
	}
	return headReplaced(conn.ExecContext(ctx, t.updateHead, head, key, old))
}

// headReplaced turns the result of a conditional update of the head into nil, driver.ErrConflict or its error.
func headReplaced(result sql.Result, err error) error {
	if err != nil {
		return err
	}
	n, err := result.RowsAffected()
	if err == nil && n != 1 {
		return driver.ErrConflict
	}
	return err
}

// deleteRows deletes the rows that have no value.
func (t *Table) deleteRows(ctx context.Context, conn *sql.Conn, rows []store.Row) error {
	var keys []any
	for _, row := range rows {
		if row.Value == nil {
			keys = append(keys, row.Key)
		}
	}
	for some := range slices.Chunk(keys, statementRows) {
		statement := t.statement("DELETE FROM %s WHERE k IN (" + list("?", len(some)) + ")")
		if _, err := conn.ExecContext(ctx, statement, some...); err != nil {
			return err
		}
	}
	return nil
}

// putRows writes the rows that have a value.
func (t *Table) putRows(ctx context.Context, conn *sql.Conn, rows []store.Row) error {
	var args []any
	size := 0
	for i, row := range rows {
		if row.Value != nil {
			args = append(args, row.Key, row.Value)
			size += len(row.Key) + len(row.Value)
		}
		n := len(args) / 2
		complete := n == statementRows || size >= statementBytes || i == len(rows)-1
		if n == 0 || !complete {
			continue
		}
		statement := t.statement("INSERT INTO %s (k, v) VALUES " + list("(?, ?)", n) + " " + t.dialect.OnConflict)
		if _, err := conn.ExecContext(ctx, statement, args...); err != nil {
			return err
		}
		args = nil
		size = 0
	}
	return nil
}

// list repeats an item with commas in between.
func list(item string, n int) string { return item + strings.Repeat(", "+item, n-1) }
