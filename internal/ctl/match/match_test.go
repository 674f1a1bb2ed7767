package match

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/valuepart"
	"github.com/dsvault/dsv/tests/kit/long"
)

func matcherOf(values ...string) *Matcher {
	return New(lists.Map(values, func(v string) valuepart.Part { return valuepart.Part{Text: dsv.SecretOf([]byte(v))} }))
}

func randomText(r *rand.Rand, alphabet string, length int) string {
	runes := []rune(alphabet)
	var text strings.Builder
	for range length {
		text.WriteRune(runes[r.IntN(len(runes))])
	}
	return text.String()
}

// split cuts a text into writes of a random size.
func split(r *rand.Rand, text string) (writes []string) {
	for most := 2 << r.IntN(9); text != ""; {
		n := min(r.IntN(most), len(text))
		writes = append(writes, text[:n])
		text = text[n:]
	}
	return writes
}

// scan searches after each write, as a scanner does after each block.
func scan(m *Matcher, writes ...string) (matches []Match) {
	s := m.Scanner(func(m Match) { matches = append(matches, m) })
	for i, text := range writes {
		if i > 0 {
			s.scan(false)
		}
		_, _ = s.Write([]byte(text))
	}
	s.End()
	return matches
}

func mask(m *Matcher, writes ...string) string {
	k := Masker{Matcher: m}
	var out []byte
	for _, text := range writes {
		out = append(out, k.Next([]byte(text))...)
	}
	return string(append(out, k.End()...))
}

func byteByByte(text string) []string {
	return lists.Map([]byte(text), func(b byte) string { return string([]byte{b}) })
}

func b64(text string) string { return base64.StdEncoding.EncodeToString([]byte(text)) }

// naive tries each value at each position.
func naive(values []string, text string) (matches []Match, masked string) {
	covered := make([]bool, len(text))
	for i := range text {
		first := len(matches)
		for v, value := range values {
			if len(value) >= MinLength && strings.HasPrefix(text[i:], value) {
				line := 1 + strings.Count(text[:i], "\n")
				column := i - strings.LastIndexByte(text[:i], '\n')
				matches = append(matches, Match{v, "plain", int64(i), int64(i + len(value)), int64(line), int64(column)})
				copy(covered[i:], slices.Repeat([]bool{true}, len(value)))
			}
		}
		slices.SortStableFunc(matches[first:], func(a, b Match) int { return int(b.End - a.End) })
	}
	for i := range text {
		if !covered[i] {
			masked += text[i : i+1]
		} else if i == 0 || !covered[i-1] {
			masked += Mask
		}
	}
	return matches, masked
}

func TestAgreesWithANaiveSearch(t *testing.T) {
	for seed := range long.Choose(100, 5000) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		alphabet := []string{"ab", "aaaaaaaab", "a. ~"}[seed%3]
		pool := randomText(r, alphabet, 200) // Values from one pool overlap, and share their beginnings.
		var values []string
		for range 6 {
			length := []int{5, 20, 150}[r.IntN(3)] + r.IntN(8)
			values = append(values, pool[r.IntN(3):][:length]+randomText(r, alphabet, r.IntN(2)))
		}
		var text string
		for range 10 {
			piece := values[r.IntN(len(values))]
			if r.IntN(3) == 0 {
				piece = piece[:r.IntN(len(piece)+1)]
			}
			text += piece + randomText(r, alphabet+"\n", r.IntN(3))
		}
		want, wantMasked := naive(values, text)
		m := matcherOf(values...)
		if got := scan(m, split(r, text)...); !slices.Equal(got, want) {
			t.Fatalf("seed %d: found %v, want %v", seed, got, want)
		}
		if got := mask(m, split(r, text)...); got != wantMasked {
			t.Fatalf("seed %d: masked %q, want %q", seed, got, wantMasked)
		}
	}
}

func TestForms(t *testing.T) {
	const lines = "[a]\n\n  - pin: 12\nend"
	long := strings.Repeat("0123456789", 9)
	for _, c := range []struct{ value, before, text, after, form string }{
		{"q7Lm2Xc9Vb+4Zr=", `"`, `q7Lm2Xc9Vb\u002B4Zr\u003d`, `"`, "JSON"},
		{"a/b/😀/é/c", "", `a\/b\/\ud83d\ude00\/\u00E9\/c`, "", "JSON"},
		{`say "hi" twice`, "", `say \\\"hi\\\" twice`, "", "JSON in JSON"},
		{`say "hi" twice`, "", `say ""hi"" twice`, "", "quoted"},
		{"a<b&c'd\"é€", "", "a&lt;b&amp;c&#39;d&#x22;&eacute;&euro;", "", "XML"},
		{"a b+c/d=e", "", "a+b%2Bc%2fd%3De", "", "URL"},
		{"sk_live_1", "key=0xa", "736B5F6c6976655f31", "ff", "hex"},
		{"sk_live_1", "", "%73%6b%5f%6c%69%76%65%5f%31", "", "URL"},
		{"a=b:c d#é", "", `a\=b\:c\ d\#\u00e9`, "", "quoted"},
		{"first,second", "", "first,\\\r\n    second", "", "quoted"},
		{`it's "$5" now`, "", `it's \"\$5\" now`, "", "quoted"},
		{"say \"hi\"\ntwice", "", "say \\\"hi\\\"\ntwice", "", "quoted"},
		{"it's $5 now", "", `it'\''s $5 now`, "", "quoted"},
		{"it's $5 now", "", `it'"'"'s $5 now`, "", "quoted"},
		{"it's $5 now", "", `it''s $$5 now`, "", "quoted"},
		{"one\ttwo é", "", `one'$'\t''two '$'\303\251`, "'", "quoted"},
		{"one\ttwo é", "", `one$'\t'two\ é`, "", "quoted"},
		{"Grüße für 5€", "", "Gr\xfc\xdfe f\xfcr 5\x80", "", "Latin-1"},
		{"Grüße für 5€", "", "Gr%FC%DFe+f%FCr+5%80", "", "Latin-1 in URL"},
		{"password", "\xff\xfe", "p\x00a\x00s\x00s\x00w\x00o\x00r\x00d", "\x00", "UTF-16"},
		{"password", "log: \x00", "p\x00a\x00s\x00s\x00w\x00o\x00r\x00d", "", "UTF-16"},
		{"password", "", `p\u0000a\u0000s\u0000s\u0000w\u0000o\u0000r\u0000d`, `\u0000`, "UTF-16 in JSON"},
		{"éééé", "\x00\x00\x00", "\xe9\x00\x00\x00\xe9\x00\x00\x00\xe9\x00\x00\x00\xe9", "", "UTF-32"},
		{"password", " ", "cGFzc3dvcmQ=", "\n", "base64"},
		{"password", "dT", "pwYXNzd29yZAo"[:12], "o=", "base64"},
		{long, "", b64(long)[:76] + "\n" + b64(long)[76:], "\n", "base64"},
		{long, "", b64(long)[:76] + " " + b64(long)[76:], "\n", "base64"},
		{long, "\n+", b64(long)[:76] + "\n+" + b64(long)[76:], "\n", "base64"},
		{long, "// ", b64(long)[:76] + "\n// " + b64(long)[76:], "\n", "base64"},
		{long, "", b64(long)[:76] + `\n` + b64(long)[76:], "", "base64 in JSON"},
		{long, "'", b64(long)[:76] + `'$'\n''` + b64(long)[76:], "'", "base64 in quoted"},
		{`say "hi" twice`, "", b64(`say \"hi\" twice`), "", "JSON in base64"},

		{lines, "x\n", "[a]\r\n\r\n  - pin: 12\r\nend", "", "plain"},
		{"one\r\ntwo\r\nthree", "", "one\ntwo\nthree", "", "plain"},
		{lines, "+", "[a]\n+\n+  - pin: 12\n+end", "\n", "diff"},
		{lines, "k: |\n  ", "[a]\n\n    - pin: 12\n  end", "\nx", "indented"},
		{lines, "\n+\t", "[a]\r\n+\t\r\n+\t  - pin: 12\r\n+\tend", "\r\n", "indented"},
		{lines, "k: '", "[a]\n\n\n  - pin: 12\n\n  end", "'", "indented"},
		{lines, "", "[a]\npin: 12\nend", "", "indented"},

		// A decoder that began earlier would swallow the first byte, and one that went on the last.
		{`nab"cdefg`, `C:\`, `nab\"cdefg`, "", "JSON"},
		{"41 bcdefg", "100%", "41%20bcdefg", "", "URL"},
		{"a bcdefg%", "", "a+bcdefg%", "41", "URL"},
		{`a\n%41&amp;""`, `\`, `a\n%41&amp;""`, "", "plain"},
		{`a\n%41&amp;""`, "", `a\\n%41\u0026amp;\"\"`, "", "JSON"},
		{"密码密码", "100%", b64("密码密码"), "", "base64"},
	} {
		m := matcherOf(c.value)
		text := c.before + c.text + c.after
		start := int64(len(c.before))
		line := 1 + int64(strings.Count(c.before, "\n"))
		want := Match{0, c.form, start, start + int64(len(c.text)), line, start - int64(strings.LastIndexByte(c.before, '\n'))}
		for _, writes := range [][]string{{text}, byteByByte(text)} {
			if got := scan(m, writes...); !slices.Equal(got, []Match{want}) {
				t.Errorf("%q in %d writes: %v, want %v", text, len(writes), got, want)
			}
		}
		if got := m.Masked(text); got != c.before+Mask+c.after {
			t.Errorf("%q became %q", text, got)
		}
	}
}

func TestFindsAValueThatWrapsInALog(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	pod := "[pod/shop-web-7d9f8b6c5d-abcde/the-container-of-the-shop] "
	formats := []func(n int, line string) string{
		func(n int, line string) string { return fmt.Sprintf("2026-03-14T09:12:%02d.123Z %s\n", n, line) },
		func(n int, line string) string { return fmt.Sprintf("web-1  | [%d] %s\r\n", 1<<(4*n), line) },
		func(_ int, line string) string { return pod + line + "\n" },
		func(_ int, line string) string {
			return `{"log":"` + strings.ReplaceAll(line, "/", `\/`) + `\n","stream":"stdout"}` + "\n"
		},
	}
	for range long.Choose(200, 20_000) {
		value := randomText(r, alphanumerics+"?>~", 16+r.IntN(100))
		text := randomText(r, alphanumerics, r.IntN(120)) + value + randomText(r, alphanumerics, r.IntN(2)*r.IntN(80))
		form := []string{"base64", "hex"}[r.IntN(2)]
		encoded := map[string]string{"base64": b64(text), "hex": hex.EncodeToString([]byte(text))}[form]
		format := formats[r.IntN(len(formats))]
		log := format(0, "sha256:"+randomText(r, "0123456789abcdef", r.IntN(2)*64))
		for n, line := range slices.Collect(slices.Chunk([]byte(encoded), []int{60, 64, 76}[r.IntN(3)])) {
			log += format(n, string(line))
		}
		log += format(9, "done")
		m := matcherOf(value)
		if got := scan(m, split(r, log)...); len(got) != 1 || !strings.HasPrefix(got[0].Form, form) {
			t.Fatalf("found %v of %q in\n%s", got, value, log)
		}
		if got := mask(m, split(r, log)...); !strings.Contains(got, Mask) || !strings.HasSuffix(got, format(9, "done")) {
			t.Fatalf("%q is masked as\n%s", value, got)
		}
	}
}

func TestOtherTextsAreNoMatch(t *testing.T) {
	m := matcherOf("pass/word 1", "one\ntwo\nthree")
	for _, text := range []string{
		"pass/word 2", "pass/word1", "pass%2Eword+1", `pa\ss/word 1`, `pass/"word 1`, "pass/\nword 1", "p\x00ass/word 1",
		b64("pass/word 2"), "one two three", "one\nx two\nthree", "one\n" + strings.Repeat(" ", maxGap+1) + "two\nthree",
	} {
		if got := scan(m, text); got != nil {
			t.Errorf("%q: %v", text, got)
		}
	}
}

func TestHoldsBackWhatMayBeginAValue(t *testing.T) {
	k := Masker{Matcher: matcherOf("sk_live_12345")}
	for _, step := range [][2]string{
		{"Name: ", "Name: "}, {"s", ""}, {"k_live", ""}, {"_12345", Mask}, {" sk_li", " "}, {"p? ", "sk_lip? "},
		{"sk%5", ""}, {"Flive_12345.", Mask + "."},
		{" c", " "}, {"2tfbG\n", ""}, {"l2ZV8xMjM0NQ", ""}, {"==\n", Mask + "\n"},
		// A short line is shown though it ends like the beginning of a value, whose rest is then masked.
		{"c2\n", "c2\n"}, {"tfbGl2ZV8xMjM0NQ==.", Mask + "."},
	} {
		if got := string(k.Next([]byte(step[0]))); got != step[1] {
			t.Errorf("after %q: %q, want %q", step[0], got, step[1])
		}
	}
}

func TestShowsPromptsAndLinesAtOnce(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	values := []string{`{"user":"app"}`, "Россия-2024", "first line\nsecond line"}
	for range 300 { // so that each letter and digit begins one
		values = append(values, randomText(r, alphanumerics, 20))
	}
	m := matcherOf(values...)
	for _, text := range []string{
		"Password: ", "Continue? [y/N]", ">>> ", "$ ", "Are you sure?", "Enter a value:\n", "done\n", "building the image\r\n",
		"commit 883d7d06085e46b0b38c57ff3aee02164d79375d\n", "listening on /var/run/application/server\n",
		b64("an ordinary line of base64 text.....")[:46] + "\n>>> ", "first line\n>>> ",
	} {
		k := Masker{Matcher: m}
		if got := string(k.Next([]byte(text))); got != text {
			t.Errorf("of %q, only %q is shown", text, got)
		}
	}
	for _, value := range values {
		k := Masker{Matcher: m}
		if got := string(k.Next([]byte(value + "\n"))); got != Mask+"\n" {
			t.Errorf("of the line %q, %q is shown", value, got)
		}
	}
}

func TestEndlessInputIsNotKept(t *testing.T) {
	m := matcherOf(`\\server\share`, "one\ntwo\nthree", "sk_live_12345", "AAAAAAAAB")
	for _, c := range [][2]string{
		{"", `\`}, {"", "A"}, {"", "QUFB"}, {"", "QUFB\n"}, {"", "%25"}, {"&", "amp;"}, {"&#", "0"}, {"", "A\x00"}, {"", "\x00"},
		{"one\n", " "}, {"one", "\r"}, {"sk_live", "\\\n"}, {"sk_live", "''"}, {"c2tfbGl2", "\n"}, {"c2tfbGl2", `\u0000`},
	} {
		k := Masker{Matcher: m}
		k.Next([]byte(c[0]))
		for range 4 {
			k.Next(bytes.Repeat([]byte(c[1]), 2048/len(c[1])))
		}
		if len(k.text) > 2*maxGap {
			t.Errorf("%d bytes are kept of %q and endless %q", len(k.text), c[0], c[1])
		}
	}
}

func TestFindsValuesAcrossBlocks(t *testing.T) {
	value := randomText(rand.New(rand.NewPCG(1, 0)), alphanumerics, 2*blockSize)
	before := strings.Repeat("a line.\n", blockSize/8-1)
	want := Match{0, "base64", int64(len(before)), int64(len(before + b64(value))), blockSize / 8, 1}
	if got := scan(matcherOf(value), before+b64(value)+before); !slices.Equal(got, []Match{want}) {
		t.Errorf("found %v, want %v", got, want)
	}
}

// FuzzMatch checks that any value is found through the encoders, and that writes can be split anywhere.
func FuzzMatch(f *testing.F) {
	f.Add(`pass"word\n%41`, `C:\`, uint64(1))
	f.Add("one\r\n  two é 😀", "c2tf\n+bGl2\\u002B&#x41;'\\''a\x00b\x00", uint64(2))
	f.Fuzz(func(t *testing.T, value, context string, seed uint64) {
		value = strings.TrimSpace(value)
		if len(value) < MinLength || len(value)+len(context) > 200 {
			return
		}
		r := rand.New(rand.NewPCG(seed, 0))
		m := matcherOf(value)
		text := context + value + context
		text = context + randomChain(r, encoders, text).encode(t, text) + context
		whole := scan(m, text)
		if len(whole) == 0 {
			t.Fatalf("%q is not found in %q", value, text)
		}
		writes := split(r, text)
		if got := scan(m, writes...); len(got) == 0 || got[0].Start != whole[0].Start {
			t.Fatalf("%q: %v, but %v in one write", writes, got, whole)
		}
		if masked := mask(m, writes...); !strings.Contains(masked, Mask) {
			t.Fatalf("%q became %q", writes, masked)
		}
	})
}
