package backup

import (
	"context"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
)

// entry is a backup, as its name describes it.
type entry struct {
	file string
	stem string // CLUSTER-NODE
	time time.Time
	base string // the file of the full backup that it builds on, or ""
}

// entriesIn returns the backups among files that lie directly in dir, the oldest first. dir ends with a slash.
func entriesIn(dir string, files []string) []entry {
	var entries []entry
	for _, file := range files {
		m := named.FindStringSubmatch(file)
		if m == nil || file != dir+path.Base(file) {
			continue
		}
		e := entry{file: file, stem: strings.TrimPrefix(m[1], dir)}
		date := strings.TrimPrefix(m[2], "-")
		if m[3] != "" {
			date = strings.TrimPrefix(m[3], ".until-")
			e.base = m[1] + m[2] + suffix
		}
		var err error
		if e.time, err = time.Parse(stamp, date); err == nil {
			entries = append(entries, e)
		}
	}
	slices.SortStableFunc(entries, func(a, b entry) int { return a.time.Compare(b.time) })
	return entries
}

// dirOf returns a place with one slash at its end.
func dirOf(place string) string { return strings.TrimRight(place, "/") + "/" }

// Newest returns the newest backup of each node in a directory or below a prefix on S3. Anything else is taken for the
// name of a backup, and is returned as it is.
func Newest(ctx context.Context, place string) ([]string, error) {
	p, err := storageOf(place)
	if err != nil || strings.HasSuffix(place, suffix) {
		return []string{place}, err
	}
	files, err := p.list(ctx, dirOf(place))
	newest := map[string]entry{}
	for _, e := range entriesIn(dirOf(place), files.names()) {
		// A date in the future comes from a clock that was wrong, and would hide all later backups.
		if _, has := newest[e.stem]; !has || time.Until(e.time) < time.Hour {
			newest[e.stem] = e
		}
	}
	var names []string
	for _, stem := range slices.Sorted(maps.Keys(newest)) {
		names = append(names, newest[stem].file)
	}
	switch {
	case len(names) > 0:
		return names, nil
	case isDirectory(place) && err != nil:
		return nil, err
	case isDirectory(place):
		return nil, dsv.Invalid("BACKUP", place+" is a directory without backups: check that it is mounted")
	}
	return []string{place}, nil
}

func isDirectory(place string) bool {
	info, err := os.Stat(place)
	return err == nil && info.IsDir()
}
