package envplan

import (
	"bytes"
	"context"
	"os"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/outfile"
	"github.com/dsvault/dsv/internal/ctl/resolve"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Destination says where the template of a file goes. The zero value writes none.
type Destination struct {
	InPlace   bool   // it replaces the file that was read
	Out       string // it goes to this file
	Overwrite bool   // a file may be replaced even if that loses values
}

// KeepsTemplate reports whether the template goes to a file.
func (d Destination) KeepsTemplate() bool { return d.InPlace || d.Out != "" }

// Prepare prepares the file for the template, or returns nil if none is to be written.
// A file that is to be replaced must be unchanged since it was read: somebody may have saved it while a prompt waited.
func (d Destination) Prepare(ctx context.Context, e *resolve.File, template []byte) (*outfile.File, error) {
	name := e.Name
	switch {
	case d.InPlace && name == "-":
		return nil, dsv.Invalid("", "standard input cannot be replaced in place: use --template-out")
	case d.InPlace:
		if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
			if now, err := textfile.ReadAtMost(name, resolve.MaxFileSize); err != nil || !bytes.Equal(now, textfile.Decode(e.Original)) {
				return nil, dsv.Invalid("", name+" was changed meanwhile: nothing was stored; run it again")
			}
		}
		file, err := outfile.Prepare(ctx, name, len(template), 0)
		if err == nil && file.Stream() != nil {
			file.Discard()
			return nil, dsv.Invalid("", name+" cannot be replaced in place: use --template-out")
		}
		return file, err
	case d.Out != "":
		if err := d.checkReplace(e.Original, template); err != nil {
			return nil, err
		}
		return outfile.Prepare(ctx, d.Out, len(template), 0)
	}
	return nil, nil
}

// checkReplace refuses to put readable values into the file of --template-out where that has references now.
// It also refuses to replace a plain value there with a reference, unless the template's source has that value too.
func (d Destination) checkReplace(source, template []byte) error {
	name := d.Out
	old := resolve.Peek(name)
	was, _ := dotenv.Parse(source) // resolve.Parse has found no fault in it
	next, _ := dotenv.Parse(template)
	if old == nil || next == nil {
		return d.CheckNoLoss(name, template, template)
	}
	before, after := old.ReferenceCounts(), next.ReferenceCounts()
	open := lists.FilterMap(next.Assignments(), func(x dotenv.Assignment) (string, bool) {
		return x.Name, after[x.Name] < before[x.Name]
	})
	if len(open) > 0 {
		return dsv.Invalid("", name+" has secret() for "+strings.Join(open, ", ")+", which would be overwritten with plaintext values: "+
			"make your changes in "+name+", and encrypt that with --in-place")
	}
	there, stored := old.PlainValues(), was.PlainValues()
	replaced := lists.FilterMap(old.Assignments(), func(x dotenv.Assignment) (string, bool) {
		return x.Name, x.Plain && len(there[x.Name]) > 0 && !bytes.Equal(there[x.Name], stored[x.Name]) && after[x.Name] > 0
	})
	return d.CheckNoLoss(name, template, template, replaced...)
}

// CheckNoLoss refuses to replace a .env file if its new text lacks some of its values or leaves them empty.
// more names further values that would be lost. Somebody may have added them by hand, and have no other copy.
func (d Destination) CheckNoLoss(name string, text, template []byte, more ...string) error {
	if lost := append(dotenv.Dropped(resolve.PeekText(name), text, template), more...); len(lost) > 0 && !d.Overwrite {
		return dsv.Invalid("", name+" has values that would be lost: "+strings.Join(lost, ", ")+". Move what you need into the template, and store the secrets among it; then give --overwrite")
	}
	return nil
}
