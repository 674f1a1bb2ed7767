package unpack

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"compress/zlib"
	"context"
	"encoding/base64"
	"encoding/hex"
	"image"
	"image/png"
	"io"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/ulikunitz/xz"
	"pgregory.net/rapid"

	"github.com/dsvault/dsv/tests/kit/long"
)

const value = "tk_9fQ2xLm7Vb3Zr8Kc1Wd5Hs"

// log has the value, and shrinks enough that no compressor stores it as it is.
var log = []byte(strings.Repeat("key=tk_9 and 8Kc1Wd5 in an ordinary line\n", 50) + value + "\n")

// seen records a walk.
type seen struct {
	found  []string // the names of the texts that have the value
	unread []string
}

type seenText struct {
	seen    *seen
	name    string
	tail    []byte
	isFound bool
}

func (t *seenText) Write(text []byte) (int, error) {
	t.tail = append(t.tail[:0], t.tail[max(0, len(t.tail)-len(value)):]...)
	t.tail = append(t.tail, text...)
	t.isFound = t.isFound || bytes.Contains(t.tail, []byte(value))
	return len(text), nil
}

func (t *seenText) Close() error {
	if t.isFound {
		t.seen.found = append(t.seen.found, t.name)
	}
	return nil
}

func (s *seen) Text(name string) io.WriteCloser { return &seenText{seen: s, name: name} }
func (s *seen) Member(_, path string) bool      { return path != "unwanted" }
func (s *seen) Unread(name string, reason error) {
	s.unread = append(s.unread, name+": "+reason.Error())
}

var walker Walker

func walkOf(input io.Reader) *seen {
	s := new(seen)
	walker = Walker{buffers: walker.buffers}
	walker.Walk(context.Background(), "in", input, s)
	return s
}

func packed[W io.WriteCloser](newWriter func(io.Writer) W, data []byte) []byte {
	var out bytes.Buffer
	w := newWriter(&out)
	w.Write(data)
	w.Close()
	return out.Bytes()
}

func gzipped(data []byte) []byte { return gzippedWith(gzip.Header{}, data) }

func gzippedWith(header gzip.Header, data []byte) []byte {
	return packed(func(out io.Writer) *gzip.Writer {
		w, _ := gzip.NewWriterLevel(out, gzip.BestSpeed)
		w.Header = header
		return w
	}, data)
}

func zlibAt(level int, data []byte) []byte {
	return packed(func(out io.Writer) *zlib.Writer {
		w, _ := zlib.NewWriterLevel(out, level)
		return w
	}, data)
}

func tarred(header tar.Header, data []byte) []byte {
	header.Size = int64(len(data))
	return packed(func(out io.Writer) *tar.Writer {
		w := tar.NewWriter(out)
		w.WriteHeader(&header)
		return w
	}, data)
}

// zipped puts the sizes after the data. With raw, it puts them before, and takes the data as packed already.
func zipped(header zip.FileHeader, raw bool, data []byte) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	w.Create("empty")
	create := w.CreateHeader
	if raw {
		header.CompressedSize64 = uint64(len(data))
		create = w.CreateRaw
	}
	member, _ := create(&header)
	member.Write(data)
	w.Close()
	return out.Bytes()
}

func deflated(name string, data []byte) []byte {
	return zipped(zip.FileHeader{Name: name, Method: zip.Deflate}, false, data)
}

func encoded(data []byte) []byte { return base64.StdEncoding.AppendEncode(nil, data) }

func noise(n int) []byte {
	data := make([]byte, n)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

func fromHex(text string) []byte {
	data, _ := hex.DecodeString(text)
	return data
}

// These come from the real programs. The first has the value, and the others are cut off after their headers.
var (
	bzip2Level1 = fromHex("425a6831314159265359f3a2ce2b00000c4f8000103ae0004c21909d0a1c402000314000019320a4c8c430351e1a8a562f91" +
		"4eb70b9be590d4c300c362ee48a70a121e7459c560")
	gitBundle = fromHex("23207632206769742062756e646c650a33373962653432386661633632363164393731353636343037383833353261666136" +
		"33663139333620484541440a0a5041434b00000002000000029407789c7dca310a80300c40d1bda7c8ee12dbb42620e2559a" +
		"1ad1418412efaf27f0bff57b3703528e796b8562d3622a150b5a26dd792b1299773523410af5f1e3")
	sevenZip = fromHex("377abcaf271c00047ef856e45800000000000000140000000000000016c108d401000568656c6c6f")
)

// flaskCookie is a session with the value, as Flask has written it.
const flaskCookie = ".eJyrVkosyIzPTq1UslIqyY63TAs0qvDJNQ9LMo4qsvBONgxPMfUoVtJRKkpNTs0rUbKKVtLPL0pJLSrWzy9IzQNKUI0bWwsAxTMu7w.az3o4g.NifgOS04BnZBwB1IyE0R3CdQhkM"

func TestWhereTheValueIsFound(t *testing.T) {
	half := len(log) - 10
	for _, c := range []struct {
		name  string
		input []byte
		want  string
	}{
		{"across gzip members", slices.Concat(gzipped(log[:half]), gzipped(nil), gzipped(log[half:])), "in"},
		{"after gzip", slices.Concat(gzipped(nil), []byte(value)), "in"},
		{"comment of a later gzip member", slices.Concat(gzipped(nil), gzippedWith(gzip.Header{Comment: value}, nil)), "in"},
		{"bzip2", bzip2Level1, "in"},
		{"zlib", packed(zlib.NewWriter, log), "in"},
		{"later zlib stream", slices.Concat(gzipped(nil), packed(zlib.NewWriter, nil), packed(zlib.NewWriter, log)), "in"},
		{"short zlib in base64", encoded(packed(zlib.NewWriter, []byte(value))), "in!(base64 in line 1)"},
		{"Flask's cookie", []byte("GET /\nCookie: session=" + flaskCookie + "\n"), "in!(base64 in line 2)"},
		{"rotated log", gzipped(tarred(tar.Header{Name: "log/a.gz"}, gzipped(log))), "in!log/a.gz"},
		{"second tar", slices.Concat(tarred(tar.Header{Name: "a"}, nil), tarred(tar.Header{Name: "b"}, log)), "in!b"},
		{"target of a link", tarred(tar.Header{Name: "a", Typeflag: tar.TypeSymlink, Linkname: value}, nil), "in"},
		{"attribute", tarred(tar.Header{Name: "a", PAXRecords: map[string]string{"comment": value}}, nil), "in"},
		{"zip behind a script", slices.Concat([]byte("#!/bin/sh\n"), deflated("a", log)), "in!a"},
		{"stored, of unknown size", zipped(zip.FileHeader{Name: "a.jar"}, false, deflated("b", log)), "in!a.jar!b"},
		{"comment in a zip", zipped(zip.FileHeader{Name: "a", Comment: value}, false, nil), "in"},
		{"stream of a PDF", slices.Concat([]byte("<<>>\nstream\r\n"), packed(zlib.NewWriter, log), []byte("\nendstream")), "in!(compressed part)"},
		{"text of a PNG", slices.Concat([]byte("\x89PNG...zTXtComment\x00\x00"), packed(zlib.NewWriter, log)), "in!(compressed part)"},
		{"UTF-8 text of a PNG", slices.Concat([]byte("\x89PNG...iTXtXMP\x00\x01\x00en\x00\x00"), packed(zlib.NewWriter, log)), "in!(compressed part)"},
		{"Helm's release", slices.Concat([]byte("data:\n  release: "), encoded(encoded(gzipped(log)))), "in!(base64 in line 2)!(base64 in line 1)"},
		{"after an unwanted member", slices.Concat(deflated("unwanted", log), deflated("a", log)), "in!a"},
	} {
		if got := walkOf(bytes.NewReader(c.input)); !slices.Equal(got.found, []string{c.want}) || got.unread != nil {
			t.Errorf("%s: %+v, want it found in %s", c.name, got, c.want)
		}
	}
}

func TestAnyNestingIsSearched(t *testing.T) {
	filler := noise(300 << 10)
	rapid.Check(t, func(t *rapid.T) {
		data := log
		for range rapid.IntRange(1, 4).Draw(t, "depth") {
			switch rapid.IntRange(0, 5).Draw(t, "format") {
			case 0:
				data = gzipped(data)
			case 1:
				data = tarred(tar.Header{Name: "a"}, data)
			case 2:
				data = deflated("a", data)
			case 3:
				data = zipped(zip.FileHeader{Name: "a"}, rapid.Bool().Draw(t, "raw"), data)
			case 4:
				data = slices.Concat(filler[:rapid.IntRange(0, 600).Draw(t, "before")], data, filler[:9])
			case 5: // The header lies near the end of the buffer.
				data = slices.Concat(filler[:256<<10-rapid.IntRange(0, 600).Draw(t, "gap")], data)
			}
		}
		if got := walkOf(iotest.DataErrReader(bytes.NewReader(data))); got.found == nil || got.unread != nil {
			t.Fatalf("%+v", got)
		}
	})
}

func TestPackedDataInBase64IsSearched(t *testing.T) {
	filler := noise(400 << 10)
	rapid.Check(t, func(t *rapid.T) {
		size := rapid.IntRange(100, 3000).Draw(t, "size")
		if rapid.IntRange(0, 19).Draw(t, "large") == 19 {
			size = len(filler) - size
		}
		data := slices.Concat(filler[:size], log)
		data = rapid.SampledFrom([][]byte{
			gzipped(data), deflated("a", data), zipped(zip.FileHeader{Name: "a"}, true, gzipped(data)),
			zlibAt(rapid.IntRange(zlib.NoCompression, zlib.BestCompression).Draw(t, "level"), data),
		}).Draw(t, "packed")
		encoding := rapid.SampledFrom([]*base64.Encoding{base64.StdEncoding, base64.RawURLEncoding}).Draw(t, "encoding")
		width := rapid.SampledFrom([]int{60, 64, 76, 1 << 20}).Draw(t, "width")
		gap := rapid.SampledFrom([]string{"\n", "\r\n", "\r", "\n    ", `\n`, `\\r\\n`, " ", "\",\n\t\"", "\" +\n \"", "\n2026-01-02T03:04:05.678Z "}).Draw(t, "gap")
		escape := rapid.SampledFrom([]func(string) string{
			strings.Clone, url.QueryEscape, strings.NewReplacer("/", `\/`, "+", `\u002B`).Replace,
		}).Draw(t, "escape")
		var lines []string
		for line := range slices.Chunk(encoding.AppendEncode(nil, data), width) {
			lines = append(lines, escape(string(line)))
		}
		otherData := filler[:size%100+20]
		other := string(encoded(rapid.SampledFrom([][]byte{gzipped(otherData), packed(zlib.NewWriter, otherData)}).Draw(t, "other")))
		before := rapid.SampledFrom([]string{"", "key=", other + "\n", other + "\ndata: ", other + `\n`}).Draw(t, "before")
		after := rapid.SampledFrom([]string{"", "\nthe next line\n", "\"}", "\n" + other}).Draw(t, "after")
		if got := walkOf(strings.NewReader(before + strings.Join(lines, gap) + after)); got.found == nil || got.unread != nil {
			t.Fatalf("%+v", got)
		}
	})
}

func TestPackedDataWithinOtherBase64IsSearched(t *testing.T) {
	for _, inner := range [][]byte{gzipped(log), deflated("a", log), encoded(gzipped(log))} {
		for before := range 60 {
			data := encoded(slices.Concat(bytes.Repeat([]byte(" "), before), inner, []byte("\nmore")))
			wrapped := bytes.Join(slices.Collect(slices.Chunk(data, 76)), []byte("\n"))
			if got := walkOf(bytes.NewReader(wrapped)); len(got.found) != 1 || got.unread != nil {
				t.Errorf("%.4q after %d bytes: %+v", inner, before, got)
			}
		}
	}
}

func TestAnExampleOfBase64IsClean(t *testing.T) {
	for _, text := range []string{
		"release: H4sIAAAAAAAA",
		string(encoded(gzipped(noise(900)))[:70]) + "...",
		string(encoded(packed(zlib.NewWriter, noise(900)))[:700]) + "...",
		string(encoded(noise(2 << 20))),
		strings.Repeat("FileNotFoundException in parseJwt: REFUSED\n", 10_000),
	} {
		if got := walkOf(strings.NewReader(text + "\n" + value)); !slices.Equal(got.found, []string{"in"}) || got.unread != nil {
			t.Errorf("%.40s: %+v", text, got)
		}
	}
}

// The chunks of a PNG interrupt the zlib stream of its pixels, which would look like damage.
func TestAnImageInBase64IsClean(t *testing.T) {
	var file bytes.Buffer
	if err := png.Encode(&file, &image.Gray{Pix: noise(200 * 200), Stride: 200, Rect: image.Rect(0, 0, 200, 200)}); err != nil {
		t.Fatal(err)
	}
	for before := range 57 {
		lines := slices.Collect(slices.Chunk(encoded(slices.Concat(make([]byte, before), file.Bytes())), 76))
		for _, gap := range []string{"", "\r\n", "\\n\",\n    \""} {
			if got := walkOf(bytes.NewReader(bytes.Join(lines, []byte(gap)))); got.unread != nil {
				t.Errorf("after %d bytes, with %q between the lines: %q", before, gap, got.unread)
			}
		}
	}
}

func TestWhatIsNotSearchedIsNamed(t *testing.T) {
	zstdWriter := func(w io.Writer) *zstd.Encoder { e, _ := zstd.NewWriter(w); return e }
	xzWriter := func(w io.Writer) *xz.Writer { e, _ := xz.NewWriter(w); return e }
	tooDeep := log
	for range MaxDepth + 1 {
		tooDeep = gzipped(tooDeep)
	}
	for _, c := range []struct {
		input []byte
		want  string
	}{
		{packed(xzWriter, log), "with xz"},
		{packed(zstdWriter, log), "with zstd"},
		{packed(zstdWriter, slices.Concat(log, noise(300<<10))), "with zstd"},
		{packed(lz4.NewWriter, log), "with lz4"},
		{sevenZip, "with 7z"},
		{[]byte("Rar!\x1a\x07\x00\xcf\x90\x73\x00\x00\x0d\x00"), "with rar"},
		{[]byte("Rar!\x1a\x07\x01\x00\x33\x92\xb5\xe5\x0a\x01\x05\x06\x00\x05\x01\x01\x80\x80\x00"), "with rar"},
		{encoded(packed(xzWriter, log)), "with xz"},
		{encoded(packed(zstdWriter, log)), "with zstd"},
		{encoded(gzipped(noise(9000)))[:76], "gzip data is cut off"},
		{encoded(packed(zlib.NewWriter, noise(9000)))[:5000], "zlib data is cut off"},
		{gitBundle, "git objects"},
		{zipped(zip.FileHeader{Name: "a", Flags: 1}, true, noise(40)), "encrypted"},
		{zipped(zip.FileHeader{Name: "a", Method: 4711}, true, noise(40)), "another method"},
		{tooDeep, "levels deep"},
		{gzipped(noise(9000))[:5000], "gzip data is"},
		{deflated("a", noise(9000))[:5000], "zip data is cut off"},
		{tarred(tar.Header{Name: "a"}, log)[:1000], "tar data is cut off"},
	} {
		for place, input := range map[string][]byte{
			"alone":    c.input,
			"embedded": slices.Concat([]byte("!<arch>\n"), c.input),
			"member":   deflated("a", c.input),
		} {
			if got := walkOf(bytes.NewReader(input)); len(got.unread) != 1 || !strings.Contains(got.unread[0], c.want) {
				t.Errorf("%s: %q, want %q", place, got.unread, c.want)
			}
		}
	}
}

// Programs and their sources have the magics of the formats that they read.
func TestAMagicAloneIsText(t *testing.T) {
	for _, magic := range append([]string{"BZh91AY&SY", "PACK\x00\x00\x00\x02", tarMagic}, magics()...) {
		for _, after := range []string{strings.Repeat("\x00", 600), strings.Repeat(" and more text", 50), ""} {
			got := walkOf(strings.NewReader(strings.Repeat(".", 300) + magic + after + value))
			if !slices.Equal(got.found, []string{"in"}) || got.unread != nil {
				t.Errorf("%q before %.4q: %+v", magic, after, got)
			}
		}
	}
}

func magics() (all []string) {
	for _, f := range formats {
		all = append(all, f.magic)
	}
	return all
}

func TestABombIsRefusedAfterTheLimit(t *testing.T) {
	for name, content := range map[string][]byte{
		"zeros":         bytes.Repeat(gzipped(make([]byte, 1<<20)), 1000),
		"false headers": bytes.Repeat([]byte("."+gzipMagic), 100_000),
	} {
		if got := walkOf(bytes.NewReader(gzipped(content))); !slices.Equal(got.unread, []string{"in: " + errTooLarge.Error()}) {
			t.Errorf("%s: %q", name, got.unread)
		}
	}
}

func TestOneLimitHoldsForAllInputs(t *testing.T) {
	// Each of these is within the limit by itself.
	archive := gzipped(bytes.Repeat([]byte("."+gzipMagic), FreeExpansion/trialCost*2/3))
	var all Walker
	got := new(seen)
	for _, name := range []string{"first", "second", "third"} {
		all.Walk(t.Context(), name, bytes.NewReader(archive), got)
	}
	all.Walk(t.Context(), "ordinary", bytes.NewReader(gzipped([]byte(value))), got)
	want := []string{"second: " + errTooLarge.Error(), "third: " + errTooLarge.Error()}
	if !slices.Equal(got.unread, want) || len(got.found) != 1 {
		t.Errorf("unread %q, found %q", got.unread, got.found)
	}
}

func TestFalseHeadersInBase64CountAgainstTheLimit(t *testing.T) {
	long.Slow(t)
	bomb := gzipped(bytes.Repeat([]byte("eNo"), 2*FreeExpansion/base64TrialCost))
	if got := walkOf(bytes.NewReader(bomb)); !slices.Equal(got.unread, []string{"in: " + errTooLarge.Error()}) {
		t.Errorf("%q", got.unread)
	}
}

func FuzzWalk(f *testing.F) {
	for _, seed := range [][]byte{gzipped(log), deflated("a", log), tarred(tar.Header{Name: "a"}, nil), bzip2Level1, gitBundle, sevenZip, encoded(gzipped(log)), []byte(flaskCookie)} {
		f.Add(seed)
	}
	// Whatever comes before it, the value is found or something is named. The end of a member may cut some of its copies.
	f.Fuzz(func(t *testing.T, before []byte) {
		got := walkOf(bytes.NewReader(slices.Concat(before, make([]byte, 1<<10), bytes.Repeat([]byte(value), 2*MaxDepth))))
		if got.found == nil && got.unread == nil && !bytes.Contains(before, []byte("unwanted")) {
			t.Error("called clean")
		}
	})
}
