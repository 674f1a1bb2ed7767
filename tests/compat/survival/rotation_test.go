package survival

import (
	"context"
	"errors"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/ctl/rotate"
	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/internal/protocol/attachment"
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
		r.secrets(2, "DONE", "HALF")
		for _, e := range r.rotations() {
			for version := range uint64(2) {
				found, err := r.api().Get(r.ctx, e.Record, &dsv.ReadOptions{Version: version + 1})
				r.note("a record", string(found.Value.Reveal()), err)
			}
		}
		report, err := rotate.Run(r.ctx, r.api(), r.rotations(), rotate.Options{DryRun: true})
		for _, result := range report.Secrets {
			if result.State == rotate.Failed { // That is no verdict about the record.
				err = errors.New(result.Error)
			}
		}
		r.note("a pass", report, err)
	},
	shows: []string{`:DONE","state":"current","version":2`, `:HALF","state":"unfinished","version":1`},
}, {
	name: "the attachment of a rotation record to its secret",
	write: func(c *cell) {
		c.ok(rotate.Init(c.ctx, c.api(), c.rotations()[:1], rotate.InitOptions{}))
		outsider := c.reads()
		outsider.Prefixes = []string{c.recordOf("DONE").NS.String()}
		c.tokens["outsider"] = c.issue(outsider).Text()
	},
	read: func(r *reader) {
		outsider := r.clientOf(r.tokens["outsider"], r.Endpoint(r.node))
		defer outsider.Close()
		_, err := outsider.Head(r.ctx, r.recordOf("DONE"), nil)
		r.note("the record", "exists", err)
		_, err = outsider.Get(r.ctx, r.recordOf("DONE"), nil)
		r.note("its value", "is given", err)
	},
	shows: []string{"the record: exists", "its value: 403 denied"},
}}

func (c *cell) recordOf(key string) dsv.Path {
	record, err := attachment.RotationRecordUnder(c.name+"/records", c.path(key))
	c.must(err)
	return record
}

func (c *cell) rotations() (entries []rotate.Entry) {
	for _, key := range []string{"DONE", "HALF"} {
		entries = append(entries, rotate.Entry{
			Secret: c.path(key), Record: c.recordOf(key), Target: passwords{cell: c, key: key},
			Every: 24 * time.Hour, Timeout: waitTimeout, PasswordFormat: rotate.PasswordFormat{Length: 32},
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
