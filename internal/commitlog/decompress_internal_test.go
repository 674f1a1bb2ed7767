package commitlog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestDecompressorIsBounded(t *testing.T) {
	for _, c := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		compressor, err := kgo.DefaultCompressor(c)
		if err != nil {
			t.Fatal(err)
		}
		plain := bytes.Repeat([]byte("abcd"), maxDecompressed/4)
		largest, codec := compressor.Compress(new(bytes.Buffer), plain)
		tooLarge, _ := compressor.Compress(new(bytes.Buffer), make([]byte, maxDecompressed+1))
		var u decompressor
		expect := func(src []byte, want error) {
			t.Helper()
			got, err := u.Decompress(src, codec)
			if !errors.Is(err, want) || err == nil && !bytes.Equal(got, plain) {
				t.Errorf("codec %d: %d bytes and %v, want %v", codec, len(got), err, want)
			}
		}
		for _, bad := range [][]byte{tooLarge, largest[:len(largest)/2], []byte("not compressed at all")} {
			expect(bad, kgo.ErrMaxDecompress)
			expect(largest, nil)
		}
		expect(largest, errDecompressLater)
		u.drained()
		expect(largest, nil)
	}
}
