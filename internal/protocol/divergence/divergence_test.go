package divergence

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
)

func TestCompare(t *testing.T) {
	later := func(stance Stance) Copy { return Copy{Generation: 1, Stance: stance} }
	follows, waits, lost := Copy{Stance: Follows}, Copy{Stance: Waits}, Copy{Stance: Lost}
	for name, c := range map[string]struct {
		copies []Copy
		says   string // empty if they agree
	}{
		"all follow":                   {[]Copy{follows, follows, {}}, ""},
		"all find the log damaged":     {[]Copy{lost, lost, waits, {}}, ""},
		"they restart for a new log":   {[]Copy{later(Follows), waits, lost}, ""},
		"one has told nothing":         {[]Copy{follows, later(Unknown)}, ""},
		"the majority went back":       {[]Copy{follows, follows, lost}, "applied on n3 are missing from the log that is followed by n1, n2"},
		"the minority went back":       {[]Copy{follows, lost, lost}, "applied on n2, n3 are missing from the log that is followed by n1"},
		"one is outvoted":              {[]Copy{follows, follows, {Stance: Refuses}}, "refused by n3, and followed by n1, n2"},
		"they went back over a move":   {[]Copy{follows, follows, later(Waits)}, "known to n3, but not to n1, n2"},
		"they read different records":  {[]Copy{{Stance: Follows, Differing: []dsv.NodeID{"n2"}}, follows}, "on n2 differ from those on n1"},
		"one missed the end of a move": {[]Copy{later(Follows), later(Follows), follows}, "known to n1, n2, but not to n3"},
	} {
		for i := range c.copies {
			c.copies[i].Node = dsv.NodeID(fmt.Sprint("n", i+1))
		}
		d := Compare(c.copies)
		if (d == nil) != (c.says == "") || d != nil && !strings.HasSuffix(d.Cause.Error(), c.says) {
			t.Errorf("%s: got %+v, want %q", name, d, c.says)
		}
	}
}
