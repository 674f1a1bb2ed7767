package sim

import (
	"cmp"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"net"
	"reflect"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/node/gossip"
	"github.com/dsvault/dsv/internal/protocol/wire"
)

// rumourHost is where the enemy sends gossip from.
const rumourHost = "10.0.3.9"

// forgedSoftware shows that a node has believed him.
const forgedSoftware = "forged"

// Nodes believe each kind of rumour. Else they would test nothing.
func TestRumoursArrive(t *testing.T) {
	withTLS(t, func(w *world) {
		r := &run{world: w, ctx: w.t.Context(), done: new(counts)}
		key, err := identity.ReadKeyFile(w.lay.LogKey())
		w.must(err)
		(&enemy{run: r, logKey: key}).gossip()
		seen := map[string]bool{}
		for i := 0; !seen[forgedSoftware] || !seen["dead"] || !seen["no software"]; i++ {
			r.todo[0]()
			if i > 20_000 { // About one step in a thousand brings n1 the rarest of these rumours.
				w.t.Fatalf("n1 has believed only %v", seen)
			}
			time.Sleep(10 * time.Millisecond)
			g := reflect.ValueOf(w.nodes[0].get()).Elem().FieldByName("gossip")
			for _, s := range w.nodes[1:] {
				m := (*gossip.Gossip)(g.UnsafePointer()).Member(s.id)
				seen[cmp.Or(m.Software, "no software")], seen[string(m.Status)] = true, true // a new process has told of none
			}
		}
	})
}

// gossip speaks for all members, five times a second, while faults come. It then ends, since it can keep a
// new disk waiting (docs/design/threats-kafka.md).
func (e *enemy) gossip() {
	r, rnd := e.run, e.run.random(40)
	key, err := identity.ReadKeyFile(r.lay.GossipKey())
	r.must(err)
	transport, err := r.net.Transport(rumourHost + ":8402")
	r.must(err)
	r.wg.Go(func() { <-r.ctx.Done(); _ = transport.Shutdown() })
	r.todo = append(r.todo, func() bool {
		if rnd.IntN(2) == 0 {
			about, to := pick(rnd, r.nodes), pick(rnd, r.nodes)
			_, _ = transport.WriteTo(sealGossip(rnd, key, e.rumour(rnd, about, to)), to.host+":8402")
			r.done.add("(false gossip)")
		}
		return r.healing
	})
}

// rumour is a message of memberlist that says something about a member.
func (e *enemy) rumour(rnd *rand.Rand, about, to *slot) []byte {
	incarnation := func(s *slot) []byte {
		if n := s.get(); n != nil && rnd.IntN(5) > 0 { // each member hears it
			return reflect.ValueOf(n).Elem().FieldByName("incarnation").Bytes()
		}
		return noise(rnd, len(dsv.Incarnation{}))
	}
	// Texts and numbers in msgpack.
	text := func(s string) string { return string([]byte{0xda, 0, byte(len(s))}) + s }
	number := func(n uint32) string { return string(binary.BigEndian.AppendUint32([]byte{0xce}, n)) }
	// The real port drops numbers above the clock's. The simulated one has no such filter.
	who := text("Incarnation") + number(pick(rnd, []uint32{1, 5, uint32(time.Now().Unix())})) + text("Node") + text(string(about.id))
	switch rnd.IntN(4) {
	case 0: // it is suspect or dead, or has left
		return []byte(pick(rnd, []string{"\x03", "\x05"}) + "\x83" + who + text("From") + text(string(pick(rnd, e.run.nodes).id)))
	case 1: // it is alive, maybe elsewhere
		ip := net.ParseIP(pick(rnd, []string{about.host, about.host, to.host, "10.0.3.8"})).To4()
		return []byte("\x04\x86" + who + text("Addr") + text(string(ip)) + text("Port") + number(8402) +
			text("Meta") + text(string(incarnation(about))) + text("Vsn") + text("\x01\x05\x02\x00\x00\x00"))
	}
	return e.state(rnd, &wire.State{Node: string(about.id), Incarnation: incarnation(about), To: incarnation(to), Software: forgedSoftware,
		Counter: pick(rnd, []uint64{0, 50, math.MaxUint64}), Sealed: rnd.IntN(2) == 0, Empty: rnd.IntN(2) == 0, Leaving: rnd.IntN(2) == 0})
}

// state is the message in which a node tells of itself.
func (e *enemy) state(rnd *rand.Rand, s *wire.State) []byte {
	return sealBehind(rnd, 8, crypt.Derive(e.logKey.Reveal(), "dsv gossip state v1"), wire.Marshal(s))
}

func sealGossip(rnd *rand.Rand, key dsv.Secret, message []byte) []byte {
	return sealBehind(rnd, 1, key.Reveal(), message)
}

// sealBehind returns a first byte, a nonce, and the sealed text.
func sealBehind(rnd *rand.Rand, first byte, key, text []byte) []byte {
	nonce := noise(rnd, 12)
	return crypt.GCM(key).Seal(append([]byte{first}, nonce...), nonce, text, nil)
}
