package gossip

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"testing"
	"time"

	"github.com/dsvault/dsv"
)

// forgedAlive is memberlist's alive message for a member at its true address, with the last incarnation number.
func forgedAlive(id dsv.NodeID, ip []byte, versions string) []byte {
	str := func(s string) string { return string([]byte{0xa0 + byte(len(s))}) + s }
	plain := "\x04\x86" + str("Incarnation") + "\xce\xff\xff\xff\xff" + str("Node") + str(string(id)) +
		str("Addr") + str(string(ip)) + str("Port") + "\xcd\x1f\x0a" +
		str("Meta") + str("0123456789abcdef") + str("Vsn") + str(versions)
	block, _ := aes.NewCipher(key.Reveal())
	gcm, _ := cipher.NewGCM(block)
	nonce := make([]byte, 12)
	_, _ = rand.Read(nonce)
	return gcm.Seal(append([]byte{1}, nonce...), nonce, []byte(plain), nil)
}

// With the gossip key alone: a few packets, once. Twelve minutes later n5 starts anew, as with an empty disk.
func TestForgedAliveEndsWithItsSender(t *testing.T) {
	for name, versions := range map[string]string{"other metadata": "\x01\x05\x02\x00\x00\x00", "other versions": "\x05\x05\x05\x07\x07\x07"} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 5, func(t *testing.T, g *group) {
				for _, id := range g.ids {
					g.open.Store(id, true)
					g.start(id)
				}
				g.within(20*time.Second, "open", func(_, _ dsv.NodeID, m Member) bool { return m.Status == Alive && !m.Sealed })
				thief, err := g.net.Transport("10.0.0.99:7946")
				if err != nil {
					t.Fatal(err)
				}
				for _, about := range g.ids[:4] {
					for _, to := range g.ids {
						_, _ = thief.WriteTo(forgedAlive(about, g.live[about].ml.LocalNode().Addr, versions), host(to)+":7946")
					}
				}
				time.Sleep(time.Second)
				_ = thief.Shutdown()
				time.Sleep(10 * time.Minute)
				g.stop("n5")
				time.Sleep(2 * time.Minute)
				g.start("n5")
				g.stop("n1") // a quick restart does not help
				time.Sleep(2 * time.Second)
				g.start("n1")
				time.Sleep(5 * time.Minute)
				for _, id := range g.ids[:4] { // as Node.filled judges
					if m := g.live["n5"].Member(id); m.Status != Alive || m.Sealed {
						t.Errorf("n5 sees %s as %s, sealed %v", id, m.Status, m.Sealed)
					}
				}
			})
		})
	}
}
