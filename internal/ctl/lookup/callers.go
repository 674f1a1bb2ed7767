package lookup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/agnivade/levenshtein"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/audit/inquiry"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/ctl/output"
)

const (
	// maxSuggested is how many names Suggest offers, and maxTypos by how many characters they may differ.
	maxSuggested = 3
	maxTypos     = 2
)

// TokenAdvice returns a sentence for somebody who has named a token that does not exist.
func TokenAdvice(ctx context.Context, c *client.Client, name string) string {
	return cmp.Or(Suggest(name, inquiry.TokenNames(ctx, c)), "dsvctl token list shows them.")
}

// Suggest returns a question that offers the known names which are nearest to name, or "" if none is near.
// Those in other capitals come first. An address is near to its part before the @.
func Suggest(name string, known []string) string {
	given := strings.ToLower(name)
	distances := map[string]int{}
	for other := range lists.Set(known) {
		lower := strings.ToLower(other)
		local, _, _ := strings.Cut(lower, "@")
		distance := min(levenshtein.ComputeDistance(given, lower), levenshtein.ComputeDistance(given, local)+1)
		if other != name && distance <= maxTypos && distance < len(other) {
			distances[other] = distance
		}
	}
	if len(distances) == 0 {
		return ""
	}
	near := slices.SortedFunc(maps.Keys(distances), func(a, b string) int { return cmp.Or(distances[a]-distances[b], cmp.Compare(a, b)) })
	return "did you mean " + output.Sanitize(strings.Join(near[:min(len(near), maxSuggested)], ", or ")) + "?"
}
