package main

import (
	"errors"
	"strings"
	"time"

	"github.com/spf13/cobra"
)

// updateFlag adds --update to a command that makes secrets.
func updateFlag(cmd *cobra.Command, update *bool) {
	cmd.Flags().BoolVar(update, "update", false, "a secret that exists with another value gets a new version")
}

// completes offers words for a flag.
func completes(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// instant is a flag for a time as people write it. Without a zone it is local time.
type instant struct{ time.Time }

const instants = "yesterday, tuesday, 48h or 7d (ago), 2026-12-15, '2026-12-15 14:30' or 2026-12-15T14:30:00Z"

func (*instant) Type() string { return "time" }

func (t *instant) String() string {
	if t.IsZero() {
		return ""
	}
	return t.Local().Format("Mon 2006-01-02 15:04:05 MST")
}

func (t *instant) Set(s string) (err error) {
	if t.Time, err = parseInstant(s, time.Now()); time.Until(t.Time) > time.Minute {
		return errors.New("that time has not come yet. Leave out --at for the current value")
	}
	t.Time = t.Truncate(time.Microsecond).UTC()
	return err
}

// parseInstant takes a word for the same time of day as now, and a date for its beginning.
func parseInstant(s string, now time.Time) (time.Time, error) {
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly, time.DateTime, "2006-01-02 15:04", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		if t, err := time.ParseInLocation(layout, s, now.Location()); err == nil && t.Year() >= 1970 {
			return t, nil
		}
	}
	s = strings.TrimPrefix(strings.TrimSuffix(s, " ago"), "last ")
	for back := 1; back <= 7; back++ {
		if day := now.AddDate(0, 0, -back); strings.EqualFold(s, day.Weekday().String()) || strings.EqualFold(s, "yesterday") {
			return day, nil
		}
	}
	if ago := days(0); ago.Set(s) == nil && ago > 0 {
		return now.Add(-time.Duration(ago)), nil
	}
	return time.Time{}, errors.New("write a time like " + instants)
}
