package resolve

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// CheckEmptyLines refuses a template whose line KEY= would hide a secret KEY of the environment, since sample files
// leave their secrets empty. A line KEY="" counts as intended, and gets a note.
func (e *File) CheckEmptyLines(ctx context.Context, c *client.Client, note output.NoteFunc) error {
	keys, lines := e.emptyLines()
	if len(keys) == 0 {
		return nil
	}
	scope := Scope{Options: e.Options}
	var err error
	if scope.NS, err = e.Namespace(); err != nil {
		return nil // A file needs no namespace if its references name theirs.
	}
	me, err := c.WhoAmI(ctx) // A read that is refused would stand in the audit log after every run.
	if err != nil {
		return err
	}
	caller := auth.CallerWith(me.Rules)
	var readable []dsv.Key
	for _, key := range keys {
		if caller.Allow(auth.Read, scope.NS, key) == nil {
			readable = append(readable, key)
		}
	}
	found, err := scope.Locate(ctx, c, readable)
	if err != nil {
		return err
	}
	var faults []dsv.Fault
	for _, key := range readable {
		line := lines[key.String()]
		switch at := found[key]; {
		case at.State.State != dsv.RefFound:
		case line.Quoted:
			note("note: line %d: %s is empty, so the value of %s:%[2]s is not used", line.Line, key, at.Layer)
		default:
			detail := fmt.Sprintf(`is empty, although %s has a value for it: write %s=secret(%[2]s), or %[2]s="" to leave it empty`, at.Layer, key)
			faults = append(faults, dsv.Fault{Line: line.Line, Name: line.Name, Code: dsv.CodeInvalid, Detail: detail})
		}
	}
	if len(faults) > 0 {
		return e.Refuse(faults)
	}
	return nil
}

// emptyLines returns the names whose last line is empty, and the last line of each name.
func (e *File) emptyLines() (keys []dsv.Key, last map[string]dotenv.Assignment) {
	last = map[string]dotenv.Assignment{}
	all := e.Parsed.Assignments()
	for _, x := range all {
		if !x.NameOnly {
			last[x.Name] = x
		}
	}
	for _, x := range all {
		if key, err := dsv.ParseKey(x.Name); err == nil && x.Empty && last[x.Name] == x {
			keys = append(keys, key)
		}
	}
	return keys, last
}
