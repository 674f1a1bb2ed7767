package sim

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/hook"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/wire"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/tests/kit/inspect"
	"github.com/dsvault/dsv/tests/kit/overlay/exact"
)

// secrecy knows each value, data key and key share from the moment that it is made, and the clients' token. It searches for them
// in all bytes on the network, and in each record, row and line of a log (I13). In the messages of package peer a node
// gets the share of one rank alone, unless it reads for a client (I14).
type secrecy struct {
	*run
	secrets  index
	searched map[string]bool // kinds of places
	sealed   int             // values so far
	ranks    map[holding]int
	masks    map[[32]byte]dsv.ShareSet
}

// secret is some bytes that must not show.
type secret struct {
	what        string
	bytes       []byte
	value, rank int // of a key share: which value it belongs to, from 1 on
}

type holding struct {
	node  dsv.NodeID
	value int
}

// watchSecrecy begins the search in a cluster that serves. The function that it returns searches what commands have said.
func (r *run) watchSecrecy() (end func()) {
	s := &secrecy{run: r, searched: map[string]bool{}, ranks: map[holding]int{}, masks: map[[32]byte]dsv.ShareSet{}, secrets: index{words: map[uint64][]*secret{}}}
	token, err := auth.ParseToken(r.token.Reveal())
	r.must(err)
	for _, b := range [][]byte{r.token.Reveal(), token.Secret.Reveal(), token.Key().Seed()} {
		s.hide(secret{what: "the token", bytes: b})
	}
	r.logged = func(v slog.Value) { s.public("a line of a log", []byte(v.String())) }
	r.net.Tap = func(b []byte) { s.public("the network", b) }
	hook.Attach(func(h *hook.Handlers) {
		h.ValueSealed = s.seal
		h.ShareMasked = s.help
		h.RowPut = s.rowPut
		h.RecordAppended = s.recordAppended
		h.ShardEncrypted = func(b []byte) { s.gets(thisNode(), b) }
		h.MessageReceived = s.messageReceived
	})
	if r.enemy != nil { // no client asks it
		r.enemy.hears = func(b []byte) { s.gets(r.enemy.id, b) }
	}
	return func() {
		if s.public("the output", r.story.b.Bytes()); len(s.ranks) < r.quorum.W || !s.searched["the network"] || !s.searched["a record"] {
			r.broken("the search for secrets is blind: it has found %d shares at their holders, and has seen %v", len(s.ranks), s.searched)
		}
	}
}

func (s *secrecy) rowPut(key, value []byte) {
	s.public("the key of a row", key)
	s.public("a row", value)
}

func (s *secrecy) recordAppended(p dsv.Partition, body []byte) {
	s.public("a record", body)
	if thisNode() == outsider {
		return
	}
	for _, c := range inspect.Commits(meta.Decode(body)) {
		s.commits(c)
		s.enemy.overhear(p, &metapb.Record{Body: &metapb.Record_Commit{Commit: c}})
	}
}

func (s *secrecy) messageReceived(b []byte, m any) {
	if _, reads := m.(*wire.FetchResponse); !reads || slices.ContainsFunc(s.secrets.find(b), func(f *secret) bool { return f.value == 0 }) {
		s.gets(thisNode(), b)
	}
}

// overhear gives the enemy a PREPARE and its acknowledgements, as a holder and his friends might have them. He tries
// to commit it before its gateway does, without the random bytes of its id.
func (e *enemy) overhear(p dsv.Partition, rec *metapb.Record) {
	if e == nil || !e.active.Load() || rand.N(4) > 0 {
		return
	}
	if rep := e.run.replicaOf(e.id); rep != nil {
		defer func(m exact.Machine) { *exact.Here() = m }(*exact.Here())
		*exact.Here() = nil
		rec.GetCommit().Preimage = make([]byte, 32)
		if body, _ := meta.Encode(rec); rep.Log.Append(p, body, nil) == nil {
			e.run.done.add("(hostile COMMIT of another's write)")
		}
	}
}

// outsider is the operator, or the enemy beside his node.
const outsider = "somebody who is no node"

// thisNode is the one that this goroutine belongs to.
func thisNode() dsv.NodeID {
	if m, ok := (*exact.Here()).(*machine); ok {
		return m.nodeID
	}
	return outsider
}

// forms are how b may show, also within a longer text: as it is, in hex, in decimal, and in base64 at its three shifts.
func forms(b []byte) [][]byte {
	var decimal []byte
	for _, c := range b {
		decimal = append(strconv.AppendUint(decimal, uint64(c), 10), ' ')
	}
	all := [][]byte{b, hex.AppendEncode(nil, b), bytes.TrimSpace(decimal)}
	for shift := range min(3, len(b)) {
		all = append(all, base64.StdEncoding.AppendEncode(nil, b[shift:][:(len(b)-shift)/3*3]))
	}
	return all
}

func (s *secrecy) hide(x secret) {
	for _, x.bytes = range forms(x.bytes) {
		s.secrets.add(x)
	}
}

// commits holds that no holder could have written this COMMIT: it would commit writes that were answered with 503 (I8).
func (s *secrecy) commits(c *metapb.Commit) {
	if bytes.Contains(c.Preimage, make([]byte, 8)) || slices.ContainsFunc(forms(c.Preimage), func(b []byte) bool { return bytes.Contains(c.Prepare, b) }) {
		s.broken("I8: holders can know the random bytes of a transaction")
	}
}

// help sees what a holder gives for a lost shard. Its weight is public, so the mask alone hides its share.
func (s *secrecy) help(set dsv.ShareSet, helpers int, weighted, masked []byte, shared map[int][]byte) {
	if helpers < 2 { // A lone helper shares no mask with anybody.
		return
	}
	var mask [32]byte
	subtle.XORBytes(mask[:], weighted, masked)
	if other, used := s.masks[mask]; used && other != set || mask == [32]byte{} {
		s.broken("I14: %s helps with a lost shard, and has no new mask for its share", thisNode())
	}
	s.masks[mask] = set
	for _, b := range shared {
		if bytes.Contains(b, make([]byte, 8)) {
			s.broken("I14: %s makes a mask of zeros", thisNode())
		}
	}
}

func (s *secrecy) seal(value, key []byte, shares [][]byte) {
	if len(s.secrets.find(key)) > 0 {
		s.broken("I14: a data key is used a second time")
	}
	// With k = 2 a share would be the key itself, and the search finds that.
	if guess, err := shard.CombineKey(shares[:s.quorum.K-1]); err == nil && bytes.Equal(guess.Reveal(), key) {
		s.broken("I14: k-1 shares give a data key")
	}
	s.sealed++
	s.hide(secret{what: fmt.Sprintf("the value %q", value), bytes: value})
	s.hide(secret{what: "the SHA-256 of a value", bytes: new(sha256.Sum256(value))[:]})
	s.hide(secret{what: "a data key", bytes: key})
	for rank, share := range shares {
		s.hide(secret{"a key share", share[:len(key)], s.sealed, rank})
	}
}

// public searches bytes in which no secret may be.
func (s *secrecy) public(where string, b []byte) {
	s.searched[where] = true
	for _, f := range s.secrets.find(b) {
		s.broken("I13: %s has %s", where, f.what)
	}
}

// gets searches bytes that a node is given, or keeps as its shard.
func (s *secrecy) gets(node dsv.NodeID, b []byte) {
	for _, f := range s.secrets.find(b) {
		switch had, ok := s.ranks[holding{node, f.value}]; {
		case f.value == 0:
			s.broken("I14: %s is given %s", node, f.what)
		case s.enemy != nil && node != s.enemy.id && s.holds(s.enemy.id, f): // he may give his own away
			continue
		case ok && had != f.rank:
			s.broken("I14: %s has the key shares of the ranks %d and %d of one value", node, had, f.rank)
		}
		s.ranks[holding{node, f.value}] = f.rank
	}
}

func (s *secrecy) holds(node dsv.NodeID, share *secret) bool {
	rank, ok := s.ranks[holding{node, share.value}]
	return ok && rank == share.rank
}

// index finds secrets of 15 bytes or more. Wherever one lies in a text, one of its first eight words of 8 bytes
// begins at a multiple of 8. So only those places are looked up.
type index struct {
	words map[uint64][]*secret
	maybe [1 << 13]uint64 // one bit for each word
}

func bitOf(word uint64) (at, bit uint64) {
	h := word * 0x9e3779b97f4a7c15 >> (64 - 19)
	return h / 64, 1 << (h % 64)
}

func (x *index) add(s secret) {
	s.bytes = bytes.Clone(s.bytes)
	for i := 0; i < 8 && len(s.bytes) >= 15; i++ {
		word := binary.LittleEndian.Uint64(s.bytes[i:])
		at, bit := bitOf(word)
		x.words[word] = append(x.words[word], &s)
		x.maybe[at] |= bit
	}
}

func (x *index) find(text []byte) (found []*secret) {
	for i := 0; i+8 <= len(text); i += 8 {
		word := binary.LittleEndian.Uint64(text[i:])
		if at, bit := bitOf(word); x.maybe[at]&bit == 0 {
			continue
		}
		for _, s := range x.words[word] {
			if bytes.Contains(text[max(0, i-7):min(len(text), i+len(s.bytes))], s.bytes) {
				found = append(found, s)
			}
		}
	}
	return found
}
