package survival

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv/internal/cli/rotate"
	"github.com/dsvault/dsv/internal/cli/rotate/target"
)

var rotationLines = []line{{
	name: "rotation records, also unfinished ones (a restore [needs `rotate init`](../guide/rotation.md#after-a-restore))",
	write: func(c *cell) {
		entries := c.rotations()
		c.ok(rotate.Init(c.ctx, c.api(), entries, rotate.InitOptions{}))
		entries[1].Target = passwords{cell: c, key: "HALF", losesAnswers: true}
		c.ok(rotate.Run(c.ctx, c.api(), entries, rotate.Options{Now: true}))
	},
	read: func(r *reader) {
		r.secrets(2, "DONE", "DONE.record", "HALF", "HALF.record")
		report, err := rotate.Run(r.ctx, r.api(), r.rotations(), rotate.Options{DryRun: true})
		for _, result := range report.Secrets {
			if result.State == rotate.Failed { // That is no verdict about the record.
				err = errors.New(result.Error)
			}
		}
		r.note("a pass", report, err)
	},
	shows: []string{`:DONE","state":"current","version":2`, `:HALF","state":"unfinished","version":1`},
}}

func (c *cell) rotations() (entries []rotate.Entry) {
	for _, key := range []string{"DONE", "HALF"} {
		entries = append(entries, rotate.Entry{
			Secret: c.path(key), Record: c.path(key + ".record"), Target: passwords{cell: c, key: key},
			Every: 24 * time.Hour, Timeout: patience, Shape: rotate.Shape{Length: 32},
		})
	}
	return entries
}

// passwords is a target that outlasts every event, as a database would.
type passwords struct {
	cell         *cell
	key          string
	losesAnswers bool
}

func (passwords) Users() []string { return []string{"a", "b"} }

func (p passwords) Set(_ context.Context, c target.Change) error {
	p.cell.passwords.Store(p.key+c.To.Username, c.To.Password)
	if p.losesAnswers {
		return context.DeadlineExceeded
	}
	return nil
}

func (p passwords) Test(_ context.Context, c target.Credential) error {
	if password, _ := p.cell.passwords.Load(p.key + c.Username); password != c.Password {
		return target.ErrRefused
	}
	return nil
}
