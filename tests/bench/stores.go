package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"time"

	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/servers"
)

// The measurements of compareStores.
const (
	creates     = "create"
	strictReads = "strict read"
)

// compareStores measures a new cluster on each driver, and prints its rates beside those of the first driver.
func compareStores(ctx context.Context, o options) error {
	var first map[string]map[int]result
	table := "| driver | clients | creates/s | ratio | p50 ms | strict reads/s | ratio | p50 ms | failed |\n" +
		"|---|---|---|---|---|---|---|---|---|\n"
	for _, driver := range o.stores {
		step("five nodes on %s", driver)
		rows, err := measureStore(ctx, o, driver)
		if err != nil {
			return fmt.Errorf("%s: %w", driver, err)
		}
		if first == nil {
			first = rows
		}
		for _, clients := range o.clients {
			table += fmt.Sprintf("| %s | %d |", driver, clients)
			failed := 0
			for _, name := range []string{creates, strictReads} {
				r := rows[name][clients]
				table += fmt.Sprintf(" %.0f | %.2f | %.1f |", r.perSec, r.perSec/first[name][clients].perSec, ms(r.p50))
				failed += r.failed
			}
			table += fmt.Sprintf(" %d |\n", failed)
		}
	}
	fmt.Print(table)
	return nil
}

// measureStore puts all nodes on one server, with the embedded broker.
func measureStore(ctx context.Context, o options, driver string) (rows map[string]map[int]result, err error) {
	server, err := servers.Start(ctx, driver, "")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, server.Close()) }()
	c, err := cluster.Start(ctx, cluster.Options{
		Dir:       filepath.Join(o.dir, driver),
		Bin:       o.bin,
		Env:       []string{"DSV_LOG_LEVEL=warn"},
		Configure: server.Assign,
	})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	b, err := newBench(ctx, o, c)
	if err != nil {
		return nil, err
	}
	defer b.close()
	b.phase(ctx, "", 8, 2*time.Second, http.StatusCreated, b.create)
	for _, clients := range o.clients {
		b.phase(ctx, creates, clients, o.phase, http.StatusCreated, b.create)
		b.phase(ctx, strictReads, clients, o.phase, http.StatusOK, b.read)
	}
	return b.rows, ctx.Err()
}
