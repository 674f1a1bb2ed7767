package base64text

import (
	"bytes"
	"encoding/base64"
	"strings"
	"testing"
)

func TestDecoderTakesPiecesCutAnywhere(t *testing.T) {
	want := bytes.Repeat([]byte("\xfb\xff\xbfsecret\x00"), 5)
	for _, encoding := range []*base64.Encoding{base64.RawStdEncoding, base64.RawURLEncoding} {
		text := encoding.EncodeToString(want)
		for cut := range len(text) {
			var d Decoder
			got := make([]byte, 2*len(want))
			n, used := d.Decode(got, []byte(text[:cut]+"\n"+text[cut:]))
			more, _ := d.Decode(got[n:], []byte(strings.Replace(text[cut:], "+", "%2B", 1)+"=rest of the line"))
			if used != cut || d.Digits != len(text) || !bytes.Equal(got[:n+more], want) {
				t.Errorf("cut at %d: %d bytes and %d digits were read as %q", cut, used, d.Digits, got[:n+more])
			}
		}
	}
}
