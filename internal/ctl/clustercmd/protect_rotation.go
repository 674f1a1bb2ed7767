package clustercmd

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/cmdutil"
	"github.com/dsvault/dsv/internal/ctl/transfer"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// rotationRecordsTimeout bounds the search for rotation records, since protect itself needs only the log.
const rotationRecordsTimeout = time.Minute

// checkRotationRecords refuses to protect rotated secrets without their rotation records, which have the same
// passwords. An operator key cannot list secrets, so without a token that can, it only warns where such records may be.
func (o *protectOptions) checkRotationRecords(ctx context.Context, r *setup.Directory, added dsv.Protected) error {
	if added.Covers("") {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rotationRecordsTimeout)
	defer cancel()
	var records []dsv.Path
	var missing dsv.Protected
	err := Query(ctx, o.app, r, func(c *client.Client) (err error) {
		records, missing, err = o.unprotectedRotationRecords(ctx, c, added)
		if len(records) > 0 { // Another token might see fewer.
			return nil
		}
		return err
	})
	if len(records) > 0 {
		return cmdutil.Usage(fmt.Sprintf("these rotation records have the same passwords, and would stay unprotected: %s. Add %s to the prefixes",
			strings.Join(lists.Map(records, dsv.Path.String), ", "), strings.Join(missing, " ")))
	}
	if err != nil {
		o.app.Note("WARNING: could not look for rotation records (%v). If dsvctl rotate works there, protect its records too, as in rotation/%s.", err, added[0])
	}
	return nil
}

// unprotectedRotationRecords returns the rotation records that would stay unprotected, and the prefixes that would
// cover them. After an error, it returns what it has found so far.
func (o *protectOptions) unprotectedRotationRecords(
	ctx context.Context, c *client.Client, added dsv.Protected,
) (records []dsv.Path, missing dsv.Protected, failed error) {
	me, err := c.WhoAmI(ctx)
	if err != nil {
		return nil, nil, err
	}
	for _, prefix := range added {
		found, prefixes, err := transfer.RotationRecords{Client: c, Note: o.app.Note}.Unprotected(ctx, prefix, me.Protected.With(added...))
		if err != nil {
			failed = err
		}
		records = append(records, found...)
		missing = missing.With(prefixes...)
	}
	return records, missing, failed
}
