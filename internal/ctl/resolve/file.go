package resolve

import (
	"context"
	"os"
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/ctl/output"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// MaxFileSize bounds a template of any text, and a .env file that is imported or has been rendered.
const MaxFileSize = 16 << 20

// File is a .env file that was read without a fault.
type File struct {
	Scope
	Original []byte // the text that was read
	Parsed   *dotenv.File
	Only     []string // the names to pass on, or nil for all; Parsed also has the names that they refer to

	Overridden []Overridden // set by Combine
}

// Parse reads the text of a .env file, or refuses it with all its faults.
func Parse(name string, text []byte, o Options) (*File, error) {
	file, faults := dotenv.Parse(text)
	if len(faults) > 0 {
		return nil, dotenv.Refusal(name, faults)
	}
	s, err := NewScope(name, file.References(), o)
	if err != nil {
		return nil, err
	}
	return &File{Scope: s, Original: text, Parsed: file}, nil
}

// Stores reports whether the file asks to store anything.
func (e *File) Stores() bool {
	return slices.ContainsFunc(e.Parsed.References(), func(r dotenv.Ref) bool { return r.Kind != dotenv.Secret })
}

// CheckStored refuses a file that has an enc() left.
func (e *File) CheckStored() error {
	if !e.Stores() {
		return nil
	}
	return dsv.Invalid("", e.Name+" still has enc(): store it first with dsvctl env encrypt "+e.Name+" --in-place")
}

// Resolve is [Scope.Fetch] for the references of the file.
func (e *File) Resolve(ctx context.Context, c *client.Client, note output.NoteFunc, plan dotenv.Plan, q dsv.EnvRequest) (dsv.Env, error) {
	return e.Fetch(ctx, c, note, e.Parsed.References(), plan, q)
}

// PeekText reads a .env file other than the one being processed. It returns nil for a pipe, or on any error.
func PeekText(name string) (text []byte) {
	if st, err := os.Stat(name); err == nil && st.Mode().IsRegular() && st.Size() <= MaxFileSize {
		text, _ = textfile.ReadAtMost(name, MaxFileSize)
	}
	return text
}

// Peek is like PeekText, but parses the file. It returns nil if the file has a fault, or is too large.
func Peek(name string) *dotenv.File {
	text := PeekText(name)
	if dotenv.ParseExcess(text) != "" {
		return nil
	}
	f, _ := dotenv.Parse(text)
	return f
}
