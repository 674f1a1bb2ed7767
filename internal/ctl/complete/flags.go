package complete

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// Words offers words for a flag.
func Words(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// Verbs offers the presets and some verbs for --verb.
func Verbs(cmd *cobra.Command, verbs auth.Verb) {
	Words(cmd, "verb", append(slices.Sorted(maps.Keys(policyfile.VerbPresets)), verbs.Names()...)...)
}
