//go:build exact

package sim

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"runtime"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/replica"
	"github.com/dsvault/dsv/internal/shard"
	"github.com/dsvault/dsv/internal/store"
	"github.com/dsvault/dsv/internal/wire"
)

// secrecy knows each value, data key and key share from the moment that it is made, and the clients' token. It searches for them
// in all bytes on the network, and in each record, row and message before its encryption (I13). A node
// gets the share of one rank alone, unless it reads for a client (I14).
type secrecy struct {
	*run
	secrets index
	sealed  int // values so far
	ranks   map[holding]int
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

// watchSecrecy begins the search in a cluster that serves. The function that it returns searches what nodes and commands have said.
func (r *run) watchSecrecy() (end func()) {
	s := &secrecy{run: r, ranks: map[holding]int{}, secrets: index{words: map[uint64][]*secret{}}}
	token, err := auth.ParseToken(r.token.Reveal())
	r.must(err)
	s.hide("the token", token.Secret.Reveal())
	s.hide("the token's key", token.Key().Seed())
	shard.OnSeal = s.seal
	shard.OnPart = func(share, weighted []byte) { // the weight is no secret
		for _, f := range s.secrets.find(share) {
			if len(s.secrets.find(weighted)) == 0 {
				s.secrets.add(secret{f.what, weighted, f.value, f.rank})
			}
		}
	}
	r.net.Tap = func(b []byte) { s.public("the network", b) }
	store.OnPut = func(key, value []byte) { s.public("the key of a row", key); s.public("a row", value) }
	commitlog.OnAppend = func(p dsv.Partition, body []byte) {
		s.public("a record", body)
		r.enemy.overhear(p, body)
	}
	replica.OnShard = func(b []byte) { s.gets(thisNode(), b) }
	wire.OnMessage = func(b []byte, m proto.Message) {
		if _, reads := m.(*wire.Answer); !reads {
			s.gets(thisNode(), b)
		}
	}
	if r.enemy != nil { // no client asks it
		r.enemy.hears = func(b []byte) { s.gets(r.enemy.id, b) }
	}
	return func() {
		if s.public("the output", r.story.b.Bytes()); len(s.ranks) < r.quorum.W {
			r.broken("the search for secrets has not even found the shares at their holders")
		}
	}
}

// overhear gives the enemy a PREPARE and its acknowledgements, as a holder and his friends might have them. He tries
// to commit it before its coordinator does, with other random bytes.
func (e *enemy) overhear(p dsv.Partition, body []byte) {
	if e == nil || !e.active.Load() || thisNode() == outsider || rand.N(4) > 0 {
		return
	}
	if rec, rep := meta.Decode(body), e.run.replicaOf(e.id); rec.GetCommit() != nil && rep != nil {
		defer func(m runtime.Machine) { *here() = m }(*here())
		*here() = nil
		rec.GetCommit().Preimage = make([]byte, 32)
		if body, _ = meta.Encode(rec); rep.Log().Append(p, body, nil) == nil {
			e.run.done.add("(hostile COMMIT of another's write)")
		}
	}
}

// outsider is the operator, or the enemy beside his node.
const outsider = "somebody who is no node"

// thisNode is the one that this goroutine belongs to.
func thisNode() dsv.NodeID {
	if m, ok := (*here()).(*machine); ok {
		return m.runs
	}
	return outsider
}

// hide notes a secret, also in the forms in which programs print bytes.
func (s *secrecy) hide(what string, b []byte) {
	whole := b[:len(b)/3*3]
	for _, form := range [][]byte{b, hex.AppendEncode(nil, b), base64.StdEncoding.AppendEncode(nil, whole), base64.URLEncoding.AppendEncode(nil, whole)} {
		s.secrets.add(secret{what: what, bytes: form})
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
	s.hide(fmt.Sprintf("the value %q", value), value)
	s.hide("the SHA-256 of a value", new(sha256.Sum256(value))[:])
	s.hide("a data key", key)
	for rank, share := range shares {
		s.secrets.add(secret{"a key share", share[:len(key)], s.sealed, rank})
	}
}

// public searches bytes in which no secret may be.
func (s *secrecy) public(where string, b []byte) {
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
