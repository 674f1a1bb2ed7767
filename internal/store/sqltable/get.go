package sqltable

import (
	"context"
	"database/sql"

	"github.com/dsvault/dsv/internal/store"
)

// listStep is what the length of a longer list of keys is rounded up to, so that few statements need to be prepared.
const listStep = 8

// Get implements driver.DB. It needs no transaction, since one statement sees one state.
func (t *Table) Get(ctx context.Context, keys [][]byte) ([]store.Row, error) {
	condition, args := t.keyIn(keys)
	query, err := t.prepare(ctx, "SELECT k, v FROM %s WHERE "+condition)
	if err != nil {
		return nil, err
	}
	return readRows(query.QueryContext(ctx, args...))
}

// keyIn returns the condition that a row has one of some keys, and its arguments.
func (t *Table) keyIn(keys [][]byte) (condition string, args []any) {
	if t.dialect.Arrays {
		return "k = ANY(?)", []any{keys}
	}
	args = make([]any, 0, len(keys)+listStep)
	for _, key := range keys {
		args = append(args, key)
	}
	for len(args) > listStep && len(args)%listStep != 0 {
		args = append(args, args[0])
	}
	return "k IN (" + list("?", len(args)) + ")", args
}

// prepare returns the query for a template. It stays prepared until the table is closed.
func (t *Table) prepare(ctx context.Context, template string) (*sql.Stmt, error) {
	if query, ok := t.prepared.Load(template); ok {
		return query.(*sql.Stmt), nil
	}
	query, err := t.reads.PrepareContext(ctx, t.statement(template))
	if err != nil {
		return nil, err
	}
	if first, raced := t.prepared.LoadOrStore(template, query); raced {
		return first.(*sql.Stmt), query.Close()
	}
	return query, nil
}

// readRows collects the result of a query for the columns k and v.
func readRows(result *sql.Rows, err error) ([]store.Row, error) {
	if err != nil {
		return nil, err
	}
	defer result.Close()
	var rows []store.Row
	var row store.Row
	for result.Next() {
		if err := result.Scan(&row.Key, &row.Value); err != nil {
			return nil, err
		}
		rows = append(rows, row)
	}
	return rows, result.Err()
}
