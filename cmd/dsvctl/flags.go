package main

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/base/parse"
	"github.com/dsvault/dsv/internal/cli/policyfile"
)

// updateFlag adds --update to a command that makes secrets.
func updateFlag(cmd *cobra.Command, update *bool) {
	cmd.Flags().BoolVar(update, "update", false, "write a new version if the secret exists with another value")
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
	if t.Time, err = parse.Time(s, time.Now(), parse.Past); time.Until(t.Time) > time.Minute {
		return errors.New("that time has not come yet. Leave the flag out for the current value")
	}
	t.Time = t.Truncate(time.Microsecond).UTC()
	return err
}

// completesVerbs offers the presets and some verbs for --verb.
func completesVerbs(cmd *cobra.Command, verbs auth.Verb) {
	completes(cmd, "verb", append(slices.Sorted(maps.Keys(policyfile.VerbPresets)), verbs.Names()...)...)
}
