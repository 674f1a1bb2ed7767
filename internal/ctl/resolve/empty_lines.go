package resolve

import (
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// CheckEmptyLines refuses a template whose line KEY= would hide a secret KEY of the environment, since sample files
// leave their secrets empty. A line KEY="" counts as intended, and gets a note.
func (e *File) CheckEmptyLines(ctx context.Context, c *client.Client, note output.NoteFunc) error {
	keys, lines := e.emptyLines()
	if len(keys) == 0 {
		return nil
	}
	ns, err := e.Namespace()
	if err != nil {
		return nil // A file needs no namespace if its references name theirs.
	}
	me, err := c.WhoAmI(ctx) // A read that is refused would stand in the audit log after every run.
	if err != nil {
		return err
	}
	caller := auth.CallerWith(me.Rules)
	readable := slices.DeleteFunc(keys, func(key dsv.Key) bool { return caller.Allow(auth.Read, ns, key) != nil })
	if len(readable) == 0 {
		return nil
	}
	silent := func(string, ...any) {} // The read of the references gives the same notes.
	found, err := e.Locate(ctx, c, silent, ns, readable)
	if err != nil && dsv.CodeOf(err) != dsv.CodeDenied && !layers.IsLastUnused(err) {
		return err
	}
	var faults []dsv.Fault
	for _, key := range readable {
		line := lines[key.String()]
		switch at := found.Keys[key]; {
		case !at.HasValue():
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
