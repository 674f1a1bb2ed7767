package cmdutil

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// adviceForGuess has advice for commands that users guess, and that resemble no real command.
var adviceForGuess = map[string]string{
	"dsvctl invite":    "give a colleague a token with dsvctl token create, or a login with dsvctl binding create",
	"dsvctl project":   "dsvctl setup saves the settings of a project",
	"dsvctl projects":  "dsvctl ns list shows the namespaces, and dsvctl setup saves the settings of a project",
	"dsvctl ns create": "a namespace exists as soon as it has a secret, so begin with dsvctl secret put NS:KEY",
	"dsvctl ns delete": "a namespace disappears when its last secret is deleted, so use dsvctl secret delete -r NS:",
}

// synonyms maps other tools' words to our subcommands. They are too far from ours to be aliases, and lead to a
// suggestion.
var synonyms = map[string]string{
	"write": "put", "new": "create", "read": "get", "cat": "get", "find": "list", "search": "list", "del": "delete",
	"rename": "move", "log": "history", "versions": "history", "revert": "rollback", "restore": "undelete",
	"exec": "run", "decrypt": "render", "kv": "secret", "delete": "revoke", "rm": "revoke",
}

// maxSuggestions is the number of matches beyond which only the command for secrets is suggested.
const maxSuggestions = 2

// OnlySubcommands refuses an argument that is no subcommand of cmd, and suggests those that may be meant.
func OnlySubcommands(cmd *cobra.Command, list []string) error {
	if len(list) == 0 {
		return nil
	}
	word := list[0]
	cmd.SuggestionsMinimumDistance = 2
	var meant, similar []string
	for _, g := range append([]*cobra.Command{cmd}, cmd.Commands()...) {
		for _, c := range g.Commands() {
			switch {
			case c.Hidden:
			case c.Name() == word, c.HasAlias(word), c.Name() == synonyms[word]:
				meant = append(meant, c.CommandPath())
			case g == cmd && slices.Contains(cmd.SuggestionsFor(word), c.Name()):
				similar = append(similar, c.CommandPath())
			}
		}
	}
	if meant == nil {
		meant = similar
	}
	const everyday = "dsvctl secret "
	if i := slices.IndexFunc(meant, func(path string) bool { return strings.HasPrefix(path, everyday) }); i >= 0 && len(meant) > maxSuggestions {
		return Usage("there is no " + cmd.CommandPath() + " " + word + ": did you mean " + meant[i] + "? dsvctl help --all lists the other commands")
	}
	advice := "see " + cmd.CommandPath() + " --help"
	if meant != nil {
		advice = "did you mean " + strings.Join(meant, ", or ") + "?"
	}
	guess := cmd.CommandPath() + " " + word
	return Usage("there is no " + guess + ": " + cmp.Or(adviceForGuess[guess], advice))
}
