package replica

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// writtenHalfLife is the time after which written bytes count half.
	writtenHalfLife = 24 * time.Hour
	// fadeInterval is how often the counts are lowered for the time that has passed.
	fadeInterval = time.Hour
	// maxNamespaces is how many namespaces of an account are counted by name, and also how many further trees.
	maxNamespaces = 8
)

// writers counts how many bytes each account has lately added to this node's disk. An account is a token with all its
// children, or a binding with all its logins, so a caller gains nothing by a new credential. It is safe for concurrent
// use.
type writers struct {
	mu       sync.Mutex
	accounts map[string]*writer
	faded    time.Time
	changed  int64 // bytes added or freed since takeChanged last returned true
}

// writer is what one account has added.
type writer struct {
	// added has the bytes by namespace. Beyond maxNamespaces the key is a first segment with a slash, and then "".
	added map[string]int64
	// removals is the size of the account's requests to remove something, since the disk has begun to fill up.
	removals int64
}

func (w *writer) total() (bytes int64) {
	for _, n := range w.added {
		bytes += n
	}
	return bytes
}

// keyOf returns the key of added under which a namespace counts.
func (w *writer) keyOf(ns string) string {
	first, _, _ := strings.Cut(ns, "/")
	tree := first + "/"
	_, hasName := w.added[ns]
	_, hasTree := w.added[tree]
	switch {
	case hasName, !hasTree && len(w.added) < maxNamespaces:
		return ns
	case hasTree, len(w.added) < 2*maxNamespaces:
		return tree
	}
	return ""
}

// get returns the counts of an account. The caller holds mu.
func (ws *writers) get(account string) *writer {
	if ws.accounts[account] == nil {
		ws.accounts[account] = &writer{added: map[string]int64{}}
	}
	return ws.accounts[account]
}

// add counts bytes that an account adds to a namespace, and reports true, unless its total would exceed limit.
func (ws *writers) add(account string, ns dsv.Namespace, bytes, limit int64) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.get(account)
	if w.total()+bytes > limit {
		return false
	}
	w.added[w.keyOf(ns.String())] += bytes
	ws.changed += bytes
	return true
}

// addRemoval is add for a request that only removes something.
func (ws *writers) addRemoval(account string, bytes, limit int64) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	w := ws.get(account)
	if w.removals+bytes > limit {
		return false
	}
	w.removals += bytes
	return true
}

// free takes the bytes of removed shards off the accounts that have written to their namespace, in proportion. A shard
// does not say who has written it.
func (ws *writers) free(ns string, bytes int64) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	var all int64
	for _, w := range ws.accounts {
		all += w.added[w.keyOf(ns)]
	}
	if all == 0 {
		return
	}
	left := max(0, 1-float64(bytes)/float64(all))
	for _, w := range ws.accounts {
		w.scale(w.keyOf(ns), left)
	}
	ws.changed += min(bytes, all)
}

func (w *writer) scale(key string, factor float64) {
	w.added[key] = int64(float64(w.added[key]) * factor)
	if w.added[key] == 0 {
		delete(w.added, key)
	}
}

// fade lowers all counts for the time that has passed, and forgets the accounts that have nothing left.
func (ws *writers) fade(now time.Time) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	passed := now.Sub(ws.faded)
	if passed.Abs() < fadeInterval {
		return
	}
	ws.faded = now
	factor := math.Exp2(-float64(max(passed, 0)) / float64(writtenHalfLife))
	for account, w := range ws.accounts {
		for key := range w.added {
			w.scale(key, factor)
		}
		w.removals = int64(float64(w.removals) * factor)
		if len(w.added) == 0 && w.removals == 0 {
			delete(ws.accounts, account)
		}
	}
}

// takeChanged reports whether the counts have changed by at least so many bytes since it last reported true.
func (ws *writers) takeChanged(bytes int64) bool {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	if ws.changed < bytes {
		return false
	}
	ws.changed = 0
	return true
}

// heaviest returns up to n accounts with their namespaces, both with the most bytes first.
func (ws *writers) heaviest(n int) *wire.Writers {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	var all []*wire.Writer
	for account, w := range ws.accounts {
		if total := w.total(); total > 0 {
			all = append(all, &wire.Writer{Account: account, Bytes: total})
		}
	}
	slices.SortFunc(all, func(a, b *wire.Writer) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Account, b.Account))
	})
	all = all[:min(n, len(all))]
	for _, w := range all {
		added := ws.accounts[w.Account].added
		byBytes := func(a, b string) int { return cmp.Or(cmp.Compare(added[b], added[a]), cmp.Compare(a, b)) }
		for _, key := range slices.SortedFunc(maps.Keys(added), byBytes) {
			w.Namespaces = append(w.Namespaces, &wire.NamespaceBytes{Name: key, Bytes: added[key]})
		}
	}
	return &wire.Writers{Writers: all, FadedUs: ws.faded.UnixMicro()}
}

// restore takes over what heaviest has returned before a restart.
func (ws *writers) restore(saved *wire.Writers) {
	ws.mu.Lock()
	defer ws.mu.Unlock()
	ws.faded = time.UnixMicro(saved.FadedUs)
	for _, w := range saved.Writers {
		for _, ns := range w.Namespaces {
			ws.get(w.Account).added[ns.Name] = ns.Bytes
		}
	}
}
