package setup

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"strings"

	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/operator/bundle"
)

// noteSettings records the checksums of a bundle's settings, and sets its Earlier to all others that the machine's
// bundles have had. A copy of the directory lacks those that came after it was made, and so cannot undo them unasked.
func (d *Directory) noteSettings(b *bundle.Bundle, current []string) error {
	text, err := textfile.Read(d.Layout().sentSettings())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	unnoted := slices.Clone(current)
	for line := range strings.Lines(string(text)) {
		sum, host, _ := strings.Cut(strings.TrimSpace(line), " ")
		switch {
		case host != b.Host:
		case slices.Contains(current, sum):
			unnoted = slices.DeleteFunc(unnoted, func(s string) bool { return s == sum })
		default:
			b.Earlier = append(b.Earlier, sum)
		}
	}
	if len(unnoted) > 0 {
		appendLines(d.Layout().sentSettings(), unnoted, " "+b.Host+"\n")
	}
	return nil
}

// HasSent reports whether a bundle of this directory has had a file of settings.
func (d *Directory) HasSent(file []byte) bool {
	text, _ := textfile.Read(d.Layout().sentSettings()) // Without the list, it has sent nothing.
	return strings.Contains(string(text), bundle.Sum(file))
}

// appendLines adds lines with a common end to a file, in one write, since several bundles are made at once. It ignores
// a failure, as on a disk that is read-only: a later change of these settings then only needs --replace.
func appendLines(path string, beginnings []string, end string) {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return
	}
	defer f.Close()
	_, _ = f.WriteString(strings.Join(beginnings, end) + end)
}
