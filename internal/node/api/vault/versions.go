package vault

import (
	"math"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/parse"
)

// deleteLatest is DELETE {mount}/data/*.
func (c *call) deleteLatest() error {
	return c.writeIgnoringMissing(dsv.Op{Kind: dsv.OpDeleteVersions, IgnoreMissing: true})
}

// purge is DELETE {mount}/metadata/*.
func (c *call) purge() error { return c.writeIgnoringMissing(dsv.Op{Kind: dsv.OpPurge}) }

// onVersions returns the handler of POST {mount}/delete/*, undelete/* or destroy/*.
func onVersions(kind dsv.OpKind) func(*call) error {
	errNone := invalid("No version number provided")
	if kind == dsv.OpDestroy {
		errNone = invalid("no version number provided")
	}
	return func(c *call) error {
		body, err := c.readParams(maxParams)
		if err != nil {
			return err
		}
		named := body.list("versions")
		var versions []uint64
		for _, text := range named {
			n, err := parse.Int(text, math.MinInt64, math.MaxInt64)
			if err != nil {
				body.refuse("versions", "expected whole numbers")
			} else if n > 0 {
				versions = append(versions, uint64(n))
			}
		}
		switch {
		case body.err != nil:
			return body.err
		case len(named) == 0:
			return errNone
		case len(versions) == 0: // To the gateway, an empty list would mean the last version.
			return c.replyEmpty()
		}
		slices.Sort(versions)
		return c.writeIgnoringMissing(dsv.Op{Kind: kind, Versions: slices.Compact(versions), IgnoreMissing: true})
	}
}

// writeIgnoringMissing applies an operation for which a missing secret is no error.
func (c *call) writeIgnoringMissing(op dsv.Op) error {
	if _, err := c.write(op); err != nil && !isAbsent(err) {
		return err
	}
	return c.replyEmpty()
}
