package migrate

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/dsvault/dsv"
)

// Mark is what a copy remembers of its original, as its sync mark. The log writes it together with each change, so it
// stays true through an interruption, and through a restore of either cluster. No part depends on a value.
type Mark struct {
	Source  string // the cluster and the name of the original
	Lineage string // identifies the versions that the copy has
	State   string // the original's newest change, once the copy has all of it; otherwise ""
}

// MarkOf returns the mark for a secret that a cluster has listed, still without Lineage.
func MarkOf(cluster string, l Listed) Mark {
	m := Mark{Source: digest(cluster, l.Path.String())}
	// State stays empty if it could miss a change: a further compromise does not count as one.
	if l.Changed != 0 && !l.Stolen {
		m.State = digest(l.Changed, l.Version, l.Deleted)
	}
	return m
}

// ParseMark returns the zero Mark for a text that String has not written.
func ParseMark(text string) Mark {
	parts := strings.Split(text, ".")
	if len(parts) != 3 {
		return Mark{}
	}
	return Mark{Source: parts[0], Lineage: parts[1], State: parts[2]}
}

func (m Mark) String() string { return m.Source + "." + m.Lineage + "." + m.State }

// lineage returns a digest that distinguishes the first n versions from others with the same numbers, which can exist
// after a purge or a restore.
func (h History) lineage(n int) string {
	if n == 0 {
		return ""
	}
	var imported dsv.Time
	if h.Origin.Imported { // Its other times were supplied by the importer.
		imported = h.Origin.Arrived
	}
	v := h.Versions[n-1]
	return digest(imported.UnixMicro(), v.RequestedAt.UnixMicro(), v.Intervals[0].From.UnixMicro())
}

func digest(parts ...any) string {
	sum := sha256.Sum256(fmt.Appendln(nil, parts...))
	return base64.RawURLEncoding.EncodeToString(sum[:9])
}
