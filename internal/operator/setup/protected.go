package setup

import (
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
)

// ParseProtected reads prefixes as operators write them, with / for all namespaces. The error is KindInvalid.
func ParseProtected(given []string) (dsv.Protected, error) {
	var prefixes dsv.Protected
	for _, text := range given {
		switch {
		case text == "/":
			text = ""
		case text == "": // A variable that is not set must not protect everything for good.
			return nil, dsv.Invalid("prefix", "is empty: name a namespace, or / for all of them")
		case strings.ContainsAny(text, ",*:"):
			return nil, dsv.Invalid("prefix", "must be one namespace, without a key or a pattern: it covers all below it")
		}
		prefixes = append(prefixes, text)
	}
	if err := meta.CheckProtected(prefixes); err != nil {
		return nil, err
	}
	return prefixes.With(), nil
}

// FormatProtected returns what ParseProtected reads.
func FormatProtected(p dsv.Protected) []string {
	return lists.Map(p, func(prefix string) string { return dsv.Protected{prefix}.String() })
}

// coversAll reports whether a valid list of a topology protects all that another does.
func coversAll(valid, given []string) bool {
	own, _ := ParseProtected(valid)
	others, err := ParseProtected(given)
	return err == nil && slices.Equal(own, own.With(others...))
}

// noteProtected keeps the topology's list as the log has it, for a restore from older backups.
func (d *Directory) noteProtected(conf meta.Config) error {
	now := FormatProtected(conf.Protected)
	if slices.Equal(now, d.Topology.Protected) {
		return nil
	}
	if !coversAll(now, d.Topology.Protected) {
		d.Printf("WARNING: %s has listed a prefix that is not protected. Only dsvctl protect adds one.", d.Layout().Topology())
	}
	d.Topology.Protected = now
	return d.WriteTopology()
}
