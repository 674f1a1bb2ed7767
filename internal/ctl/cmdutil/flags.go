package cmdutil

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/parse"
)

// Instant is a flag for a time in the past, in one of the InstantForms. Without a zone it is local time.
type Instant struct{ time.Time }

// InstantForms lists the forms of an Instant for a help text.
const InstantForms = "yesterday, tuesday, 48h or 7d (ago), 2026-12-15, '2026-12-15 14:30' or 2026-12-15T14:30:00Z"

func (*Instant) Type() string { return "time" }

func (t *Instant) String() string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("Mon 2006-01-02 15:04:05 MST")
}

func (t *Instant) Set(s string) (err error) {
	if t.Time, err = parse.Time(s, time.Now(), parse.Past); time.Until(t.Time) > time.Minute {
		return errors.New("that time is in the future. Leave the flag out for the current value")
	}
	t.Time = t.Truncate(time.Microsecond).UTC()
	return err
}

// TimeBound is an Instant that may lie ahead, as the end of a period does.
type TimeBound struct{ Instant }

func (b *TimeBound) Set(s string) (err error) {
	b.Time, err = parse.Time(s, time.Now(), parse.Past)
	return err
}

// BareNamespace turns NS: into NS, also in a list with commas. It leaves any other text for its parser to refuse. So a
// colon alone, as from a variable that is not set, never stands for all namespaces.
func BareNamespace(text string) string {
	names := strings.Split(text, ",")
	for i, name := range names {
		if ns, key, _ := strings.Cut(name, ":"); ns != "" && key == "" {
			names[i] = ns
		}
	}
	return strings.Join(names, ",")
}

// RefuseFlags returns an error if one of the flags was given.
func RefuseFlags(cmd *cobra.Command, why string, flags ...string) error {
	for _, flag := range flags {
		if cmd.Flags().Changed(flag) {
			return Usage("--" + flag + " " + why)
		}
	}
	return nil
}

// trimNameLists removes the blanks after the commas of the flags that list names, as in --only 'A, B'.
func trimNameLists(cmd *cobra.Command) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		list, isList := f.Value.(pflag.SliceValue)
		if isList && slices.Contains([]string{"only", "except", "allow", "revive"}, f.Name) {
			_ = list.Replace(lists.Map(list.GetSlice(), strings.TrimSpace)) // A list of strings takes any.
		}
	})
}

// CheckNames refuses an empty name among those that a flag lists.
func CheckNames(flag string, names []string) error {
	if slices.Contains(names, "") {
		return Usage(flag + " has an empty name: write " + flag + " A,B")
	}
	return nil
}
