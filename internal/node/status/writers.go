package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/node/replica"
	"github.com/dsvault/dsv/internal/protocol/health"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// maxWriterNames is how many heavy writers a status names, and how many namespaces of each.
const maxWriterNames = 3

// heavyWriters returns the accounts that have written the most to the disks that fill up, the heaviest first. Each is
// as the member reports it that has counted the most.
func (cfg Config) heavyWriters() []*wire.Writer {
	all := replica.WritersIn(cfg.Inspector.Info())
	for _, m := range cfg.Partitions.Config().Members {
		if m != cfg.Member.Node {
			all = append(all, replica.WritersIn(cfg.NodeView.LastInfo(m))...)
		}
	}
	slices.SortStableFunc(all, func(a, b *wire.Writer) int { return cmp.Compare(b.Bytes, a.Bytes) })
	var heavy []*wire.Writer
	for _, w := range all {
		i := slices.IndexFunc(heavy, func(other *wire.Writer) bool { return other.Account == w.Account })
		if i < 0 {
			heavy = append(heavy, w)
		} else if w.Refused {
			heavy[i].Refused = true
		}
	}
	return heavy[:min(len(heavy), maxWriterNames)]
}

// addHeavyWriters adds the finding without names, since it also reaches metrics and log output.
func (r *report) addHeavyWriters() {
	if len(r.heavyWriters()) > 0 {
		r.add(health.HeavyWriters.Newf("while disks fill up, the callers who write the most are refused first"))
	}
}

// NameHeavyWriters adds the heavy writers to the status of a caller who may list tokens, and those of their namespaces
// that mayName allows.
func (rp *Reporter) NameHeavyWriters(st *dsv.Status, mayName func(dsv.Namespace) bool) {
	i := health.Index(st.Findings, health.HeavyWriters)
	if i < 0 {
		return
	}
	texts := lists.Map(rp.cfg.heavyWriters(), func(w *wire.Writer) string {
		text := fmt.Sprintf("%s has lately written %d MiB", rp.cfg.Partitions.Tokens().DescribeAccount(w.Account), w.Bytes>>20)
		if names := namespacesOf(w, mayName); len(names) > 0 {
			text += " to " + strings.Join(names, ", ")
		}
		if w.Refused {
			text += ", and has reached its share"
		}
		return text
	})
	if len(texts) > 0 {
		st.Findings = slices.Clone(st.Findings) // The node's assessment has the same slice.
		st.Findings[i].Text += ": " + strings.Join(texts, "; ")
	}
}

// namespacesOf returns the first namespaces of a writer that are well-formed, and that mayName allows.
func namespacesOf(w *wire.Writer, mayName func(dsv.Namespace) bool) []string {
	names := lists.FilterMap(w.Namespaces, func(counted *wire.NamespaceBytes) (string, bool) {
		name, isTree := strings.CutSuffix(counted.Name, "/")
		ns, err := dsv.ParseNamespace(name)
		if isTree {
			name += " and below"
		}
		return name, err == nil && mayName(ns)
	})
	return names[:min(len(names), maxWriterNames)]
}
