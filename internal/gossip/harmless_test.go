package gossip

import (
	"strings"
	"testing"
)

// What whoever has the key could send to make memberlist allocate hundreds of megabytes.
func TestHarmless(t *testing.T) {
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
		if harmlessStream([]byte(m)) != want {
			t.Errorf("the stream %q", m)
		}
	}
	for m, want := range map[string]bool{
		"\x00\x80": true,
		"\x0csums\x07\x02\x00\x02\x00\x01\x00\x80\x08":     true,
		"\x0csums\x07\x02\x00\x02\x00\x02\x00\x80\x09\x80": false,
		"\x07\x01\x00\x05\x07\x01\x00\x01\x09":             false,
		"\x00\x81\xa1x\xc9\xff\xff\xff\xff\xff":            false, // a time of 4 GiB
		"\x00\x81\xa1x\xc5\xff\xff":                        false,
		"\x07\x09\x00":                                     false,
		"\x0csums\x09\x80":                                 false,
		"":                                                 false,
	} {
		if harmlessPacket([]byte(m)) != want {
			t.Errorf("the packet %q", m)
		}
	}
}

// Arrays inside each other must end the decoder with an error, not fill its stack.
func TestDeepValues(t *testing.T) {
	if harmlessStream([]byte("\x06\x81\xa1x" + strings.Repeat("\x91", 1<<19) + "\x00")) {
		t.Error("it passes")
	}
}
