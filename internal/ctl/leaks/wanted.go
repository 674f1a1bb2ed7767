package leaks

import (
	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/internal/ctl/match"
)

// Wanted says which parts of the values a scan searches for.
type Wanted struct {
	Except Except
	// NoSamples leaves out placeholders and default passwords, which a project's own files have.
	NoSamples bool
}

// parts returns the parts of a version to search for, and their lines. It counts and names the
// others in a report.
func (w Wanted) parts(v Version, r *Report) (parts []valuepart.Part) {
	key := v.Path.Key.String()
	for _, part := range w.Except.parts(v) {
		switch {
		case v.Mark.Covers(part):
			r.NotSecret++
		case part.Text.Len() < match.MinLength:
			r.Short++
			r.ShortNames = append(r.ShortNames, v.nameOf(part))
		case part.IsSetting(key), w.NoSamples && part.IsSample(key):
			r.Ordinary = append(r.Ordinary, v.nameOf(part))
		default:
			r.Values++
			parts = append(parts, part)
			parts = append(parts, linesOf(v, part, r)...)
		}
	}
	return parts
}

// linesOf returns the lines to search for, since a log puts a prefix before each line of a value.
func linesOf(v Version, part valuepart.Part, r *Report) (lines []valuepart.Part) {
	for _, line := range part.OwnLines() {
		switch {
		case v.Mark.Covers(line):
		case line.Text.Len() < match.MinLength:
			r.ShortNames = append(r.ShortNames, v.nameOf(part)+" (some lines, if they stand alone)")
		default:
			lines = append(lines, line)
		}
	}
	return lines
}

// nameOf names a part, with the version unless that is the current one.
func (v Version) nameOf(part valuepart.Part) string {
	if v.Live {
		return v.source(part).Name()
	}
	return v.source(part).NameWithVersion()
}
