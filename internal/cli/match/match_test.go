package match

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/long"
)

func matcherOf(value string) *Matcher { return New(Parts(dsv.SecretOf([]byte(value)))) }

func randomText(r *rand.Rand, alphabet string, length int) []byte {
	text := make([]byte, length)
	for i := range text {
		text[i] = alphabet[r.IntN(len(alphabet))]
	}
	return text
}

// naive tries each form of each value at each position.
func naive(values []dsv.Secret, text []byte) (matches map[Match]bool, masked []byte) {
	matches = map[Match]bool{}
	covered := make([]bool, len(text))
	for v, value := range values {
		seen := map[string]bool{}
		for _, form := range forms {
			pattern := form.encode(value.Reveal())
			if min(value.Len(), len(pattern)) < MinLength || seen[string(pattern)] {
				continue
			}
			seen[string(pattern)] = true
			for i := range text {
				if bytes.HasPrefix(text[i:], pattern) {
					line := 1 + bytes.Count(text[:i], []byte("\n"))
					column := i - bytes.LastIndexByte(text[:i], '\n')
					matches[Match{v, form.name, int64(i), int64(i + len(pattern)), int64(line), int64(column)}] = true
					copy(covered[i:], slices.Repeat([]bool{true}, len(pattern)))
				}
			}
		}
	}
	for i, b := range text {
		if !covered[i] {
			masked = append(masked, b)
		} else if i == 0 || !covered[i-1] {
			masked = append(masked, Mask...)
		}
	}
	return matches, masked
}

func TestAgreesWithANaiveSearch(t *testing.T) {
	for seed := range long.Choose(200, 5000) {
		r := rand.New(rand.NewPCG(uint64(seed), 0))
		alphabet := []string{"ab", "aaaaaaaab", "ab\n\r\"/ ~", "a\x00\xff"}[seed%4]
		pool := randomText(r, alphabet, 3*headLength) // Values from one pool overlap, and share their heads.
		var values []dsv.Secret
		for range 6 {
			length := []int{5, headLength - 4, 2 * headLength}[r.IntN(3)] + r.IntN(8)
			values = append(values, dsv.SecretOf(slices.Concat(pool[r.IntN(3):][:length], randomText(r, alphabet, r.IntN(2)))))
		}
		var text []byte
		for range 10 {
			piece := forms[r.IntN(len(forms))].encode(values[r.IntN(len(values))].Reveal())
			if r.IntN(3) == 0 {
				piece = piece[:r.IntN(len(piece)+1)]
			}
			text = slices.Concat(text, piece, randomText(r, alphabet, r.IntN(3)))
		}
		want, wantMasked := naive(values, text)

		m := New(lists.Map(values, func(v dsv.Secret) Part { return Part{Text: v} }))
		scanner := m.Scanner(func(got Match) {
			if !want[got] {
				t.Fatalf("seed %d: %+v is wrong or repeated", seed, got)
			}
			delete(want, got)
		})
		masker := Masker{Matcher: m}
		var masked []byte
		for most := 2 << r.IntN(10); len(text) > 0; {
			n := min(r.IntN(most), len(text))
			_, _ = scanner.Write(text[:n])
			masked = append(masked, masker.Next(text[:n])...)
			text = text[n:]
			if len(scanner.undecided) > m.longest {
				t.Fatalf("seed %d: the scanner keeps %d bytes", seed, len(scanner.undecided))
			}
		}
		scanner.End()
		masked = append(masked, masker.End()...)
		if len(want) > 0 || !bytes.Equal(masked, wantMasked) {
			t.Fatalf("seed %d: missed %v; masked %q, want %q", seed, want, masked, wantMasked)
		}
	}
}

func TestFindsWhatEncodersWrite(t *testing.T) {
	const value = `p?ß/w>rd "x"!~???`
	quoted, _ := json.Marshal(value)
	texts := []string{
		string(quoted), `p?\u00df/w>rd \"x\"!~???`, `p?\u00df\/w>rd \"x\"!~???`,
		url.QueryEscape(value), url.PathEscape(value), url.UserPassword("u", value).String(),
	}
	for around := range 9 {
		text := []byte("u:"[:around%3] + value + "\r\n"[:around/3])
		texts = append(texts, base64.StdEncoding.EncodeToString(text), base64.RawURLEncoding.EncodeToString(text))
	}
	for _, text := range texts {
		if got := matcherOf(value).Masked(text); !strings.Contains(got, Mask) || len(got) > 12 {
			t.Errorf("%s became %s", text, got)
		}
	}
}

func TestFindsWrappedBase64(t *testing.T) {
	value := strings.Repeat("0123456789", 9)
	text := base64.StdEncoding.EncodeToString([]byte(value))
	if got := matcherOf(value).Masked(text[:76] + "\n" + text[76:]); got != Mask {
		t.Error(got)
	}
}

func TestHoldsBackEveryByteThatMayBeginAValue(t *testing.T) {
	k := Masker{Matcher: matcherOf(" sk_live_12345")}
	for _, step := range [][2]string{{"Name: ", "Name: "}, {"s", ""}, {"k_live", ""}, {"_12345", Mask}, {" sk_li", " "}, {"p? ", "sk_lip? "}} {
		if got := string(k.Next([]byte(step[0]))); got != step[1] {
			t.Errorf("after %q: %q, want %q", step[0], got, step[1])
		}
	}
}

func TestFindsIndentedValuesInAnyChunks(t *testing.T) {
	finder := NewFinder(Parts(dsv.SecretOf([]byte("[a]\n\n  - pin: 12\nend\n"))))
	for text, want := range map[string][]Match{
		"k: |\n  [a]\n\n    - pin: 12\n  end\nx":          {{0, indented, 7, 31, 2, 3}},
		"\n+\t[a]\r\n+\t\r\n+\t  - pin: 12\r\n+\tend\r\n": {{0, indented, 3, 32, 2, 3}},
		"k: '[a]\n\n\n  - pin: 12\n\n  end'":              {{0, indented, 4, 28, 1, 5}},
		"[a]\n\n  - pin: 12\nend":                         {{0, "plain", 0, 20, 1, 1}, {0, indented, 0, 20, 1, 1}},
		"  [a]\n\n    - pin: 13\n  end\n":                 nil,
	} {
		for size := 1; size <= len(text); size++ {
			var got []Match
			search := finder.Search(func(m Match) { got = append(got, m) })
			for chunk := range slices.Chunk([]byte(text), size) {
				_, _ = search.Write(chunk)
			}
			search.End()
			if !slices.Equal(got, want) {
				t.Fatalf("%q in chunks of %d: %v, want %v", text, size, got, want)
			}
		}
	}
}

func TestParts(t *testing.T) {
	line := func(letter string) string { return strings.Repeat(letter, 64) + "\n" }
	key := "-----BEGIN PRIVATE KEY-----\n" + line("A") + line("B") + line("C") + "-----END PRIVATE KEY-----\n"
	for value, want := range map[string]string{
		`{"a":{"b":["x",12]},"c":true,"d":""}`: "K#a.b.0=x, K#a.b.1=12",
		`{"url":"redis://:pw@h"}`:              "K#url=redis://:pw@h, K#url (password of the URL)=pw",
		"postgres://u:a%40b@h1,h2/db":          "K (password of the URL)=a%40b, K (password of the URL)=a@b",
		"jdbc:mysql://h/db?password=pw&a=b":    "K (password of the URL)=pw",
		"https://h:443/path":                   "",
		key:                                    "K (line of the key)=" + strings.Repeat("B", 64),
	} {
		got := lists.Map(Parts(dsv.SecretOf([]byte(value))), func(p Part) string { return p.Name("K") + "=" + string(p.Text.Reveal()) })
		if got[0] != "K="+strings.TrimSpace(value) || strings.Join(got[1:], ", ") != want {
			t.Errorf("%s: %q", value, got)
		}
	}
}
