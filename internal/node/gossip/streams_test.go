package gossip

import (
	"bytes"
	"compress/lzw"
	"crypto/aes"
	"crypto/cipher"
	"encoding/binary"
	"fmt"
	"io"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/crypt"
)

// survives sends something to a node's gossip on loopback. What must not happen is a panic of memberlist, which ends all tests.
func survives(t *testing.T, send func(g *Gossip, addr string)) {
	g := New(Config{Self: "n1", Incarnation: dsv.NewIncarnation(), Bind: "127.0.0.1:0", Key: key, LogKey: logKey,
		Sealed: func() bool { return false }, Logger: slog.New(slog.DiscardHandler)})
	if err := g.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	send(g, g.ml.LocalNode().Address())
	time.Sleep(300 * time.Millisecond)
}

func exchange(t *testing.T, addr string, b []byte) []byte {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_, _ = c.Write(b)
	answer, _ := io.ReadAll(c)
	return answer
}

// No key: the node's own sealed error goes back with its version byte, which the seal does not cover, set to 0.
func TestAnUnauthenticatedClientReflectsAnError(t *testing.T) {
	survives(t, func(_ *Gossip, addr string) {
		if b := exchange(t, addr, []byte{0}); len(b) > 5 {
			b[5] = 0
			exchange(t, addr, b)
		}
	})
}

// No key but a packet seen on the network: a member's State, sent again with version 0.
func TestPacketPlayedAgainAsVersionZero(t *testing.T) {
	survives(t, func(_ *Gossip, addr string) {
		tap, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer tap.Close()
		n2 := New(Config{Self: "n2", Incarnation: dsv.NewIncarnation(), Bind: "127.0.0.1:0", Key: key, LogKey: logKey,
			Sealed: func() bool { return false }, Logger: slog.New(slog.DiscardHandler)})
		if err := n2.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		defer n2.Close()
		to := n2.ml.LocalNode().FullAddress()
		to.Addr = tap.LocalAddr().String()
		victim, _ := net.ResolveUDPAddr("udp", addr)
		for range 20 {
			_ = n2.ml.SendToAddress(to, n2.encodeState(nil))
			b := make([]byte, 2048)
			n, _, _ := tap.ReadFrom(b)
			b[0] = 0
			_, _ = tap.WriteTo(b[:n], victim)
		}
	})
}

// The gossip key: a stream whose plain text is empty.
func TestGossipKeySendsNothing(t *testing.T) {
	survives(t, func(_ *Gossip, addr string) {
		block, _ := aes.NewCipher(key.Reveal())
		gcm, _ := cipher.NewGCM(block)
		head, nonce := []byte{10, 0, 0, 0, 1 + 12 + 16}, make([]byte, 12)
		exchange(t, addr, gcm.Seal(append(append(head[:5:5], 1), nonce...), nonce, nil, head))
	})
}

// What an unauthenticated client can make a node hold is bounded by the longest message of a member: the list of all, with the longest names.
func TestTheLongestListFits(t *testing.T) {
	survives(t, func(g *Gossip, addr string) {
		members := map[dsv.NodeID]string{}
		list := []byte("\x06\x81\xa5Nodes\xcc\xfe")
		for i := range 254 {
			id := fmt.Sprintf("%064d", i)
			members[dsv.NodeID(id)] = "127.0.0.1:1"
			list = fmt.Appendf(list, "\x86\xa4Name\xd9\x40%s\xa4Addr\xb0%s\xa4Port\xcd\xff\xff\xa4Meta\xb0%016d\xabIncarnation\xce\x3f\xff\xff\xff\xa3Vsn\xa6\x01\x05\x02\x00\x00\x00", id, []byte(net.IPv6loopback), i)
		}
		g.SetMembers(members)
		nonce, head := make([]byte, 12), binary.BigEndian.AppendUint32([]byte{encryptedType}, uint32(1+12+len(list)+16))
		message := crypt.GCM(key.Reveal()).Seal(slices.Concat(head, []byte{1}, nonce), nonce, list, head)
		exchange(t, addr, message)
		size := len(exchange(t, addr, message)) + 254*len(dsv.Incarnation{}) // its State names each, once they have spoken
		if n := g.ml.NumMembers(); n != 255 || size > maxStream/2 || size < maxStream/4 {
			t.Errorf("a list of %d members has %d bytes, and the limit is %d", n, size, maxStream)
		}
	})
}

// No key: whoever answers at a member's address sends the node's own question back as version 0.
func TestAnswerIsReflected(t *testing.T) {
	survives(t, func(g *Gossip, _ string) {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			for c, err := l.Accept(); err == nil; c, err = l.Accept() {
				b := make([]byte, 64<<10)
				if n, _ := c.Read(b); n > 5 {
					b[5] = 0
					_, _ = c.Write(b[:n])
				}
				c.Close()
			}
		}()
		if _, err := g.ml.Join([]string{l.Addr().String()}); err == nil || !strings.Contains(err.Error(), errInvalidMessage.Error()) {
			t.Errorf("got %v", err)
		}
	})
}

// The gossip key: memberlist would unpack a packet to 40 MiB. So it must not get one, and answers only the plain ping.
func TestACompressedPacketIsDropped(t *testing.T) {
	ping := []byte("\x00\x82\xa5SeqNo\x01\xa4Node\xa0")
	var packed bytes.Buffer
	w := lzw.NewWriter(&packed, lzw.LSB, 8)
	_, _ = w.Write(ping)
	_ = w.Close()
	compressed := append(append([]byte("\x09\x82\xa4Algo\x00\xa3Buf"), 0xa0+byte(packed.Len())), packed.Bytes()...)
	survives(t, func(_ *Gossip, addr string) {
		block, _ := aes.NewCipher(key.Reveal())
		gcm, _ := cipher.NewGCM(block)
		for _, m := range [][]byte{ping, compressed} {
			c, err := net.Dial("udp", addr)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			nonce, plain := make([]byte, 12), m[0] == pingType
			_, _ = c.Write(gcm.Seal(append([]byte{1}, nonce...), nonce, m, nil))
			_ = c.SetReadDeadline(time.Now().Add(map[bool]time.Duration{true: 20 * time.Second, false: time.Second}[plain]))
			if _, err := c.Read(make([]byte, 2048)); (err == nil) != plain {
				t.Errorf("type %d: %v", m[0], err)
			}
		}
	})
}
