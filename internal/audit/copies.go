package audit

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit/auditpb"
	"github.com/dsvault/dsv/internal/audit/chain"
	"github.com/dsvault/dsv/internal/base/limit"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

const (
	// All copies together take at most copyShare times Config.MaxBytes: a node has the chain of one other member, and
	// the ended chains of that member and of itself.
	copyShare = 2
	// MaxCopies bounds the number of chains that a node keeps copies of, so that its inventory fits into a message.
	// Each copy takes a file, so with the default Config.MaxBytes the limit on bytes is reached no later than this one.
	MaxCopies = 8192
	// boundsFile is the name of a copy's bounds file, after the copy's prefix.
	boundsFile = "bounds"
)

// copies are the chains that this node keeps for other members, and those of its own earlier disks.
type copies struct {
	fileLock limit.Queue             // is held while files change
	extended map[ChainName]time.Time // when each copy was last extended; guarded by fileLock

	mu     sync.Mutex // It is never held during I/O.
	byName map[ChainName]*storedChain
}

func (c *copies) get(name ChainName) *storedChain {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byName[name]
}

func (c *copies) all() []*storedChain {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.byName))
}

// put adds a copy to the list if it has records, and removes it otherwise.
func (c *copies) put(h *storedChain) {
	if h.chain.Durable().Sequence == 0 {
		c.forget(h.name)
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil {
		c.byName = map[ChainName]*storedChain{}
	}
	c.byName[h.name] = h
}

func (c *copies) forget(name ChainName) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byName, name)
}

func (c *copies) bytes() (sum int64) {
	for _, h := range c.all() {
		sum += int64(h.chain.Extent().Files) * chain.SegmentSize
	}
	return sum
}

func (c *copies) close() {
	for _, h := range c.all() {
		h.chain.Close()
		c.forget(h.name)
	}
}

// prefix returns what the names of a copy's files begin with. Earlier releases leave such files alone.
func (n ChainName) prefix() string { return fmt.Sprintf("copy.%s.%x.", n.Node, n.ID) }

func parsePrefix(file string) (ChainName, bool) {
	fields := strings.Split(file, ".")
	if len(fields) < 4 {
		return ChainName{}, false
	}
	id, _ := hex.DecodeString(fields[2])
	name := ChainName{dsv.NodeID(fields[1]), string(id)}
	return name, name.Valid() && strings.HasPrefix(file, name.prefix())
}

func (l *Log) acceptsCopies() bool {
	return !l.inMemory.Load() && l.writer.err() == nil && !l.cfg.Detached()
}

// loadCopies reloads the copies from their files. It skips a copy that cannot be read, so that the node can still
// record. The other members send that copy again.
func (l *Log) loadCopies() error {
	ctx, cancel := context.WithTimeout(context.Background(), diskTimeout)
	defer cancel()
	unlock, err := l.copies.fileLock.Lock(ctx, "")
	if err != nil {
		return errDiskTimeout
	}
	defer unlock()
	l.copies.close()
	files, err := l.cfg.Volume.List()
	if err != nil {
		return err
	}
	names := map[ChainName]bool{}
	for _, file := range files {
		if name, ok := parsePrefix(file); ok {
			names[name] = true
		}
	}
	for name := range names {
		l.reopenCopy(name)
	}
	return nil
}

func (l *Log) reopenCopy(name ChainName) {
	h, err := l.openCopy(name)
	switch {
	case err != nil:
		l.copies.forget(name)
		l.cfg.Logger.Warn("a copy of an audit log cannot be read", "files", name.prefix()+"*", "err", err)
	case h.chain.Durable().Sequence == 0:
		h.chain.Close()
		l.copies.forget(name)
	default:
		l.copies.put(h)
	}
}

func (l *Log) openCopy(name ChainName) (*storedChain, error) {
	h := &storedChain{name: name, bounds: &auditpb.Bounds{}}
	stored, err := l.loadSealed(name.prefix()+boundsFile, l.keys.all()...)
	if err != nil {
		return nil, err
	}
	if err := wire.Unmarshal(stored, h.bounds, 0); err != nil {
		return nil, err
	}
	h.chain, err = chain.OpenCopy(chain.Config{
		Volume:   l.cfg.Volume,
		Keys:     l.keys.all(),
		Describe: describe,
		Keep:     l.cfg.Keep,
		MaxBytes: l.cfg.MaxBytes,
		HasRoom:  func() bool { return l.cfg.Room() && l.copies.bytes() < copyShare*l.cfg.MaxBytes },
	}, name.prefix())
	return h, err
}

// errRefused makes the sender turn to another member.
func errRefused(cause error) error {
	return dsv.E(dsv.KindConflict, dsv.CodeNotReady, "this node takes no copy of that chain: "+cause.Error())
}

// receivePart appends a part to a copy, and responds with how far the copy then goes.
func (l *Log) receivePart(ctx context.Context, cluster Cluster, p *auditpb.Part) (*auditpb.Response, error) {
	name := NameOf(p.Name)
	switch {
	case !name.Valid() || !slices.Contains(slices.Concat(cluster.Members(), cluster.Removed()), name.Node):
		return nil, dsv.Invalid("name", "is no chain of this cluster")
	case name == l.ownName() || p.Sender != p.Name.Node && l.sender.isLive(name):
		return nil, dsv.Invalid("name", "is a chain that only its own node may send")
	}
	if p.Head != nil {
		l.learnHeads(ctx, cluster, []*auditpb.Head{p.Head})
	}
	unlock, err := l.copies.fileLock.Lock(ctx, "")
	if err != nil {
		return nil, err
	}
	defer unlock()
	if !l.acceptsCopies() {
		return nil, errRefused(errors.New("it cannot write to its disk"))
	}
	err = l.extendCopy(name, p)
	response := &auditpb.Response{Diverged: errors.Is(err, chain.ErrDiverged)}
	if err != nil && !response.Diverged && !errors.Is(err, chain.ErrNotContiguous) {
		return nil, errRefused(err)
	}
	if h := l.copies.get(name); h != nil {
		response.Holdings = []*auditpb.Holding{h.holding()}
	}
	return response, nil
}

// extendCopy must be called with copies.fileLock held.
func (l *Log) extendCopy(name ChainName, p *auditpb.Part) (err error) {
	h := l.copies.get(name)
	if h == nil {
		if len(p.Frames) == 0 {
			return chain.ErrNotContiguous
		}
		if len(l.copies.all()) >= MaxCopies {
			return chain.ErrNoRoom
		}
		if h, err = l.openCopy(name); err != nil {
			return err
		}
	}
	if len(p.Frames) > 0 {
		part := chain.Part{Front: p.Front, Key: p.Key, First: p.First, Frames: p.Frames}
		copy(part.Hash[:], p.Hash)
		err = h.chain.Extend([]byte(name.ID), part)
	}
	refusals := []error{nil, chain.ErrMalformed, chain.ErrNotContiguous, chain.ErrDiverged, chain.ErrNoRoom}
	if !slices.Contains(refusals, err) {
		h.chain.Close()
		l.reopenCopy(name)
		return err
	}
	l.copies.put(h)
	if err != nil {
		return err
	}
	if l.copies.extended == nil {
		l.copies.extended = map[ChainName]time.Time{}
	}
	l.copies.extended[name] = time.Now()
	return l.saveBounds(h, joinBounds(h.bounds, p.Bounds))
}

func joinBounds(a, b *auditpb.Bounds) *auditpb.Bounds {
	return &auditpb.Bounds{
		First:      a.GetFirst() || b.GetFirst(),
		CompleteAt: max(a.GetCompleteAt(), b.GetCompleteAt()),
		Unrecorded: JoinPeriods(a.GetUnrecorded(), b.GetUnrecorded()),
		RolledBack: JoinPeriods(a.GetRolledBack(), b.GetRolledBack()),
		LongFolds:  laterPeriod(a.GetLongFolds(), b.GetLongFolds()),
		Restored:   a.GetRestored() || b.GetRestored(),

		CountsRestored: a.GetCountsRestored() || b.GetCountsRestored(),
	}
}

func (l *Log) saveBounds(h *storedChain, bounds *auditpb.Bounds) error {
	if proto.Equal(bounds, h.bounds) {
		return nil
	}
	if err := l.storeSealed(h.name.prefix()+boundsFile, l.keys.all()[0], wire.Marshal(bounds)); err != nil {
		return err
	}
	l.copies.put(&storedChain{name: h.name, chain: h.chain, bounds: bounds})
	return nil
}

// trimCopies lets old records expire, and deletes the copies that are surplus and that nobody extends any more.
func (l *Log) trimCopies(ctx context.Context, expired, surplus func(*storedChain) bool) {
	unlock, err := l.copies.fileLock.Lock(ctx, "")
	if err != nil {
		return
	}
	defer unlock()
	if !l.acceptsCopies() {
		return
	}
	for _, h := range l.copies.all() {
		idle := time.Since(l.copies.extended[h.name]) > time.Minute
		// As in the node's own chain, a wrong clock expires only one file at a time.
		if h.chain.Extent().Files == 1 && expired(h) || idle && surplus(h) {
			l.copies.forget(h.name)
			delete(l.copies.extended, h.name)
			err = h.chain.Delete()
		} else {
			err = h.chain.Trim()
		}
		if err != nil {
			l.cfg.Logger.Warn("old files of a copy of an audit log are left", "files", h.name.prefix()+"*", "err", err)
		}
	}
}
