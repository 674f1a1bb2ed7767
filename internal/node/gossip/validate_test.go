package gossip

import (
	"runtime/metrics"
	"strings"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"
)

// What whoever has the key could send to make memberlist allocate hundreds of megabytes.
func TestSafeMessages(t *testing.T) {
	for m, want := range map[string]bool{
		"\x06\x81\xa5Nodes\x02\x80\x80":                          true,
		"\x06\x81\xa5Nodes\xce\x00\x10\x00\x00":                  false,
		"\x06\x81\xacUserStateLen\xce\x01\x00\x00\x00":           false,
		"\x06\x81\xa1x\xc7\x00\x01":                              false,
		"\x06\x81\xa5Nodes\x01\x81\xa1x\xc9\xff\xff\xff\xff\xff": false,
		"\x09\x80": false,
		"\x08\x80": false,
		"":         false,
	} {
		if safeStream([]byte(m)) != want {
			t.Errorf("the stream %q", m)
		}
	}
	for m, want := range map[string]bool{
		"\x00\x80": true,
		"\x0csums\x07\x02\x00\x02\x00\x01\x00\x80\x08":            true,
		"\x0csums\x07\x02\x00\x02\x00\x02\x00\x80\x09\x80":        false,
		"\x07\x01\x00\x05\x07\x01\x00\x01\x09":                    false,
		"\x00\x81\xa1x\xc9\xff\xff\xff\xff\xff":                   false, // a time of 4 GiB
		"\x00\x81\xa1x\xc5\xff\xff":                               false,
		"\x03\x81\xa4From\xda\x00\xff" + strings.Repeat("x", 255): true,
		"\x03\x81\xa4From\xda\x01\x00" + strings.Repeat("x", 256): false, // memberlist would keep it for half a minute
		"\x07\x09\x00":     false,
		"\x0csums\x09\x80": false,
		"":                 false,
	} {
		if safePacket([]byte(m)) != want {
			t.Errorf("the packet %q", m)
		}
	}
}

// Arrays inside each other must end the decoder with an error, not fill its stack.
func TestDeepValues(t *testing.T) {
	if safeStream([]byte("\x06\x81\xa1x" + strings.Repeat("\x91", 1<<19) + "\x00")) {
		t.Error("it passes")
	}
}

// FuzzHarmless: what passes for harmless is decoded as memberlist does it, without a panic and in little memory.
func FuzzHarmless(f *testing.F) {
	f.Add([]byte("\x06\x82\xa5Nodes\x01\xacUserStateLen\x00\x82\xa4Name\xa2n1\xa4Meta\xc4\x01x"))
	f.Add([]byte("\x0csums\x07\x02\x00\x02\x00\x01\x00\x80\x08"))
	f.Add([]byte("\x00\x82\xa5SeqNo\xcd\x01\x00\xa3Vsn\x92\x01\x02"))
	allocated := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/heap/allocs:bytes"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	f.Fuzz(func(t *testing.T, m []byte) {
		before := allocated()
		if packet, stream := safePacket(m), safeStream(m); stream || packet && m[0] < compoundType {
			var message struct {
				Name      string
				SeqNo     uint32
				Meta, Vsn []byte
			}
			_ = codec.NewDecoderBytes(m[1:], new(codec.MsgpackHandle)).Decode(&message)
		}
		if n := allocated() - before; n > 16<<20+100*uint64(len(m)) {
			t.Fatalf("%d bytes of memory", n)
		}
	})
}
