package lookup

import (
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/ctl/policyfile"
)

// CompleteWords offers words for a flag.
func CompleteWords(cmd *cobra.Command, flag string, words ...string) {
	_ = cmd.RegisterFlagCompletionFunc(flag, cobra.FixedCompletions(words, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

// CompleteVerbs offers the presets and some verbs for --verb.
func CompleteVerbs(cmd *cobra.Command, verbs auth.Verb) {
	CompleteWords(cmd, "verb", append(slices.Sorted(maps.Keys(policyfile.VerbPresets)), verbs.Names()...)...)
}
