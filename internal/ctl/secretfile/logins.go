package secretfile

import (
	"cmp"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/dsvault/dsv"
)

// An entry of a password manager becomes several secrets: TITLE has the password, and TITLE.username, TITLE.notes and
// the like have its other cells.

// bookkeepingTitles are the columns in which a password manager notes how it shows and uses an entry.
var bookkeepingTitles = strings.Fields(`favorite fav type reprompt archived archiveddate icon autosubmit guid uuid
	created lastmodified timecreated timelastused timepasswordchanged`)

// suffixTitles are the titles that different password managers have for one thing.
var suffixTitles = map[string][]string{
	"username": userTitles,
	"url":      urlTitles,
	"notes":    {"notes", "note", "extra", "comments"},
	"totp":     {"totp", "logintotp", "otpauth", "otp"},
}

// lastPassNonURLs are what LastPass writes for a note, a folder and an entry without a URL.
var lastPassNonURLs = []string{"http://sn", "http://group", "http://"}

// These bound the parts of a key, so that they fit dsv.MaxName together.
const (
	maxTitleKey = 110
	maxKeyPart  = 40
)

// titleSuffix ends the name of the secret that keeps a title which is too long for a key.
const titleSuffix = "title"

// login is an entry.
type login struct {
	csvRow
	namespace []string
	key       string
	title     string            // the key before [separate] has changed it
	identity  string            // all details as one text
	details   map[string]string // by their suffixes
}

// name identifies the secret that a key would be for the entry.
func (l login) name(key string) string { return strings.Join(l.namespace, "/") + ":" + key }

// names returns all that the entry takes up under a key.
func (l login) names(key string) []string {
	names := []string{l.name(key)}
	for suffix := range l.details {
		names = append(names, l.name(key+"."+suffix))
	}
	return names
}

// logins returns the secrets of all entries.
func (t *csvTable) logins() Content {
	suffixes := t.suffixes()
	c := Content{Notes: t.notes(suffixes), LeavesOutEmpty: true}
	var entries []login
	seen := map[string]bool{}
	for _, row := range t.rows {
		if whole := strings.Join(row.cells, "\x00"); !seen[whole] {
			seen[whole] = true
			entries = append(entries, t.login(row, suffixes))
		}
	}
	if renamed := separate(entries); renamed > 0 {
		c.Notes = append(c.Notes, fmt.Sprintf("%d entries share a title within their folder, so their names end with the user, the URL or a number", renamed))
	}
	for _, l := range entries {
		path := func(key string) []string { return append(slices.Clip(l.namespace), key) }
		if f := t.field(l.csvRow, path(l.key)); f.Value != "" || f.Fault != "" || len(l.details) == 0 {
			c.Fields = append(c.Fields, f)
		}
		for _, suffix := range slices.Sorted(maps.Keys(l.details)) {
			c.Fields = append(c.Fields, Field{Line: l.line, Path: path(l.key + "." + suffix), Value: l.details[suffix]})
		}
	}
	return c
}

// suffixes returns a different one for each column that is imported beside the password.
func (h *csvHeader) suffixes() map[int]string {
	suffixes := map[int]string{}
	taken := map[string]bool{titleSuffix: true}
	for i, title := range h.plain {
		isName := i == h.name && i != h.column(urlTitles) // A name keeps only the host of a URL.
		if isName || i == h.value || i == h.folder || slices.Contains(bookkeepingTitles, title) {
			continue
		}
		suffix := keyPart(title, maxKeyPart)
		for common, titles := range suffixTitles {
			if slices.Contains(titles, title) {
				suffix = common
			}
		}
		for suffix == "" || taken[suffix] {
			suffix = cmp.Or(suffix, "column") + strconv.Itoa(i+1)
		}
		suffixes[i] = suffix
		taken[suffix] = true
	}
	return suffixes
}

func (t *csvTable) login(row csvRow, suffixes map[int]string) login {
	l := login{csvRow: row, details: map[string]string{}}
	for i, cell := range row.cells {
		isEmpty := strings.TrimSpace(cell) == "" || t.isLastPass() && slices.Contains(lastPassNonURLs, cell)
		if suffixes[i] != "" && !isEmpty {
			l.details[suffixes[i]] = cell
		}
	}
	title := strings.TrimSpace(cmp.Or(strings.TrimSpace(row.cell(t.name)), l.details["url"]))
	path := pathOf(title)
	key := dsv.Unescape(path[len(path)-1])
	l.namespace = append(t.folderOf(row), path[:len(path)-1]...)
	isComplete := true // the name shows all of the title
	if address, err := url.Parse(title); err == nil && address.Host != "" {
		l.namespace = t.folderOf(row)
		key = address.Host
		isComplete = title == strings.TrimSpace(l.details["url"])
	}
	for i, level := range l.namespace {
		l.namespace[i] = fittingLevel(level)
	}
	l.key = keyPart(key, maxTitleKey)
	if strings.Trim(key, "./:") == "" {
		l.key = "untitled"
	}
	if title != "" && (!isComplete || dsv.Unescape(l.key) != key) {
		l.details[titleSuffix] = title
	}
	l.title = l.key
	l.identity = fmt.Sprint(l.details) // It sorts the names.
	return l
}

// fittingLevel returns a level of a folder or a title as a namespace can have it.
func fittingLevel(segment string) string {
	switch {
	case strings.Trim(segment, ".") == "":
		return "_" + segment
	case len(segment) > dsv.MaxName:
		return keyPart("_"+dsv.Unescape(segment), dsv.MaxName)[1:] // Only a key escapes a leading dot.
	}
	return segment
}

// keyPart spells as much of a text as fits into most bytes of a key.
func keyPart(text string, most int) string {
	var part string
	for _, r := range text {
		next := strings.ReplaceAll(dsv.EscapeSegment(string(r)), "/", "-")
		if part == "" && r == '.' {
			next = dsv.EscapeKey(".")
		}
		if len(part)+len(next) > most {
			break
		}
		part += next
	}
	return part
}

// separate changes keys until no two entries have a name in common, and returns how many it has changed.
// No key depends on the order of the rows, or a later import would give one entry the password of another.
func separate(entries []login) (renamed int) {
	slices.SortFunc(entries, compareLogins)
	extendShared(entries, func(l login, _, _ int) string { return l.details["username"] })
	extendShared(entries, func(l login, _, _ int) string { return hostOf(l.details["url"]) })
	// With the total in it, no number passes to another entry when one is added or removed.
	extendShared(entries, func(_ login, rank, total int) string { return fmt.Sprintf("%dof%d", rank, total) })
	taken := map[string]bool{}
	lastNumber := map[string]int{}
	isExtended := func(l login) int { return min(len(l.key)-len(l.title), 1) }
	// An entry's own title comes before a name that was made up.
	slices.SortStableFunc(entries, func(a, b login) int { return isExtended(a) - isExtended(b) })
	for i, l := range entries {
		key := l.key
		for slices.ContainsFunc(l.names(key), func(name string) bool { return taken[name] }) {
			lastNumber[l.name(l.key)]++
			key = l.key + "-" + strconv.Itoa(1+lastNumber[l.name(l.key)])
		}
		for _, name := range l.names(key) {
			taken[name] = true
		}
		if key != l.title {
			renamed++
		}
		entries[i].key = key
	}
	slices.SortFunc(entries, func(a, b login) int { return a.line - b.line })
	return renamed
}

// compareLogins orders entries by what they hold. The password, which changes most often, counts last.
func compareLogins(a, b login) int {
	if order := strings.Compare(a.title, b.title); order != 0 {
		return order
	}
	return cmp.Or(strings.Compare(a.identity, b.identity), slices.Compare(a.cells, b.cells))
}

// extendShared appends a text to each key that several entries have. rank counts among the total of those, from 1.
func extendShared(entries []login, textOf func(l login, rank, total int) string) {
	type group struct{ namespace, key, title string }
	groupOf := func(l login) group { return group{l.name(""), l.key, l.title} }
	total := map[group]int{}
	for _, l := range entries {
		total[groupOf(l)]++
	}
	rank := map[group]int{}
	for i, l := range entries {
		g := groupOf(l)
		if total[g] == 1 {
			continue
		}
		rank[g]++
		if text := textOf(l, rank[g], total[g]); text != "" {
			entries[i].key += keyPart("-"+text, maxKeyPart)
		}
	}
}

// hostOf returns the host of a URL, or "". Any other part may be secret.
func hostOf(address string) string {
	parsed, err := url.Parse(strings.TrimSpace(address))
	if err != nil {
		return ""
	}
	return parsed.Host
}
