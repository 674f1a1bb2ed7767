package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/cli/transfer"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// recordsPatience bounds the search for records, since protect itself needs only the log.
const recordsPatience = time.Minute

// checkRecords refuses to protect rotated secrets without their records, which have the same passwords. The operator's
// key lists no secrets, so without a token that does, it can only say where records may lie.
func (o *protectOptions) checkRecords(ctx context.Context, r *setup.Directory, added dsv.Protected) error {
	if added.Covers("") {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, recordsPatience)
	defer cancel()
	var records []dsv.Path
	var missing dsv.Protected
	err := askClusterOf(ctx, o.app, r, func(c *client.Client) (err error) {
		records, missing, err = o.unprotectedRecords(ctx, c, added)
		if len(records) > 0 { // Another token might see fewer.
			return nil
		}
		return err
	})
	if len(records) > 0 {
		return usage(fmt.Sprintf("these rotation records have the same passwords, and would stay unprotected: %s. Add %s to the prefixes",
			strings.Join(lists.Map(records, dsv.Path.String), ", "), strings.Join(missing, " ")))
	}
	if err != nil {
		o.note("WARNING: could not look for rotation records (%v). If dsvctl rotate works there, protect its records too, as in rotation/%s.", err, added[0])
	}
	return nil
}

// unprotectedRecords returns what it has found also after an error.
func (o *protectOptions) unprotectedRecords(
	ctx context.Context, c *client.Client, added dsv.Protected,
) (records []dsv.Path, missing dsv.Protected, failed error) {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, prefix := range added {
		found, prefixes, err := transfer.Records{Client: c, Note: o.note}.Unprotected(ctx, prefix, me.Protected.With(added...))
		if err != nil {
			failed = err
		}
		records = append(records, found...)
		missing = missing.With(prefixes...)
	}
	return records, missing, failed
}
