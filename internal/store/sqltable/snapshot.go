package sqltable

import (
	"context"
	"database/sql"
	"errors"

	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/store/driver"
)

// snapshot implements driver.Snapshot with a read-only transaction.
type snapshot struct {
	table *Table
	conn  *sql.Conn
	head  []byte
}

// Snapshot implements driver.DB.
func (t *Table) Snapshot(ctx context.Context) (driver.Snapshot, error) {
	conn, err := begin(ctx, t.reads, t.dialect.BeginRead)
	if err != nil {
		return nil, err
	}
	s := &snapshot{table: t, conn: conn}
	s.head, err = s.Get(ctx, []byte(driver.HeadKey)) // The first read fixes what the transaction sees.
	if err != nil {
		discard(conn)
		return nil, err
	}
	return s, nil
}

func (s *snapshot) Head() []byte { return s.head }

func (s *snapshot) Get(ctx context.Context, key []byte) (value []byte, err error) {
	err = s.conn.QueryRowContext(ctx, s.table.get, key).Scan(&value)
	if errors.Is(err, sql.ErrNoRows) {
		return nil, nil
	}
	if value == nil {
		value = []byte{}
	}
	return value, err
}

func (s *snapshot) Scan(ctx context.Context, from, to []byte, limit int) ([]store.Row, error) {
	return readRows(s.conn.QueryContext(ctx, s.table.scan, from, to, limit))
}

func (s *snapshot) Count(ctx context.Context, from, to []byte) (n int, err error) {
	err = s.conn.QueryRowContext(ctx, s.table.count, from, to).Scan(&n)
	return n, err
}

func (s *snapshot) Close() {
	ctx, cancel := context.WithTimeout(context.Background(), rollbackTimeout)
	defer cancel()
	_ = end(ctx, s.conn, "ROLLBACK") // A failure costs only the connection.
}
