package lookup

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
)

// ExceptReaders has the patterns of readers to leave out. A pattern names a caller, a replica or NS:KEY, and * matches any text.
type ExceptReaders []string

// IsValid reports whether no pattern is empty or malformed.
func (e ExceptReaders) IsValid() bool {
	return !slices.ContainsFunc(e, func(pattern string) bool {
		_, err := path.Match(pattern, "")
		return err != nil || pattern == ""
	})
}

// Matches reports whether a reader is left out.
func (e ExceptReaders) Matches(r dsv.AuditReader) bool {
	return slices.ContainsFunc(e, func(pattern string) bool {
		names := []string{r.Caller, r.CallerName, r.Replica}
		if strings.Contains(pattern, ":") && r.Key != "" { // A pattern for callers must not hide a secret by chance.
			names = append(names, r.Namespace+":"+r.Key)
		}
		return slices.ContainsFunc(names, func(name string) bool { return matchesName(pattern, name) })
	})
}

// matchesName is [path.Match] with a * that also matches the slashes in a name.
func matchesName(pattern, name string) bool {
	withoutSlashes := strings.NewReplacer("/", "\x00")
	matches, _ := path.Match(withoutSlashes.Replace(pattern), withoutSlashes.Replace(name))
	return name == pattern || name != "" && matches
}

// ReaderDoubts says why the uncertain readers of an answer may have an old value, in one sentence for each reason.
func ReaderDoubts(uncertain []dsv.AuditReader) (doubts []string) {
	byReason := map[string][]dsv.AuditReader{}
	for _, r := range uncertain {
		reason := "replicas have fallen silent, but may still run with an old value: "
		switch {
		case r.Summed:
			reason = "callers made too many requests to be logged in full, so they may have read any version: "
		case r.Shared:
			reason = "replicas cannot be told apart, so one that shares a token or login may still have an old value: "
		}
		byReason[reason] = append(byReason[reason], r)
	}
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		doubts = append(doubts, reason+ReaderNames(byReason[reason]))
	}
	return doubts
}

// ReaderNames lists the first few different readers, and counts the others.
func ReaderNames(list []dsv.AuditReader) string {
	const most = 5
	var shown []string
	seen := map[string]bool{}
	for _, r := range list {
		name := cmp.Or(r.CallerName, r.Caller, "a caller")
		if r.Replica != "" {
			name = r.Replica + " of " + name
		}
		if !seen[name] && len(shown) < most {
			shown = append(shown, name)
		}
		seen[name] = true
	}
	if len(seen) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), len(seen)-most)
	}
	return strings.Join(shown, ", ")
}
