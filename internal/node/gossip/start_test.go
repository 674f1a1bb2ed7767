package gossip

import (
	"context"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/long"
)

// Somebody with the gossip key says that a node is elsewhere, while that starts. It must not take itself for dead.
func TestAForgedWordAtTheStart(t *testing.T) {
	long.Only(t)
	str := func(s string) string { return string([]byte{0xa0 + byte(len(s))}) + s } // MessagePack
	alive := "\x04\x86" + str("Incarnation") + "\xce\xff\xff\xff\xfe" + str("Node") + str("n1") + str("Addr") + str("\x7f\x00\x00\x09") +
		str("Port") + "\xcd\x1f\x0a" + str("Meta") + str("0123456789abcdef") + str("Vsn") + str("\x01\x05\x02\x00\x00\x00")
	nonce := make([]byte, 12)
	packet := crypt.GCM(key.Reveal()).Seal(append([]byte{1}, nonce...), nonce, []byte(alive), nil)
	liar, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer liar.Close()
	to := &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 29945} // below the ports that the system gives out
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for ctx.Err() == nil {
			_, _ = liar.WriteTo(packet, to)
		}
	}()
	for i := range 2000 {
		g := New(Config{Self: "n1", Incarnation: dsv.NewIncarnation(), Bind: to.String(), Key: key, LogKey: logKey, Sealed: func() bool { return false }, Logger: slog.New(slog.DiscardHandler)})
		if err := g.Start(ctx); err != nil {
			t.Skip("another process has the port:", err)
		}
		dead := len(g.ml.Members()) == 0
		if _ = g.Close(); dead {
			t.Fatalf("start %d takes itself for dead", i)
		}
	}
}

// n1 starts with the members of its file, reads an older CONFIG without n3, and then the newest.
func TestAMemberOfALaterConfig(t *testing.T) {
	bubble(t, 3, func(t *testing.T, g *group) {
		for _, id := range g.ids {
			g.open.Store(id, true)
			g.start(id)
		}
		g.within(20*time.Second, "alive", alive)
		g.live["n1"].SetMembers(map[dsv.NodeID]string{"n2": host("n2") + ":7946"})
		g.live["n1"].SetMembers(map[dsv.NodeID]string{"n2": host("n2") + ":7946", "n3": host("n3") + ":7946"})
		g.within(20*time.Second, "alive again", alive)
	})
}
