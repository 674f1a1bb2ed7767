package match

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/valuepart"
)

// usage returns the processor time of this process, and the most memory that it has had.
func usage(b *testing.B) (seconds, peakMB float64) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e9, float64(u.Maxrss) * 1024 / 1e6
}

// sample makes up secrets and logs.
type sample struct{ *rand.Rand }

func (s sample) word(n int) string { return randomText(s.Rand, alphanumerics, n) }
func (s sample) hex(n int) string  { return randomText(s.Rand, "0123456789abcdef", n) }

func (s sample) bytes(n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(s.Uint32())
	}
	return b
}

func (s sample) uuid() string {
	return strings.Join([]string{s.hex(8), s.hex(4), s.hex(4), s.hex(4), s.hex(12)}, "-")
}

func (s sample) time() string {
	return fmt.Sprintf("2026-03-14T09:%02d:%02d.%03dZ", s.IntN(60), s.IntN(60), s.IntN(1000))
}

func (s sample) secret(i int) string {
	switch i % 20 {
	case 0:
		return string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: s.bytes(2400)}))
	case 1:
		return "[default]\nid = " + s.word(20) + "\nkey = " + s.word(40)
	case 2:
		return randomText(s.Rand, alphanumerics+"äöüéß ", 16)
	case 3, 4, 5:
		return randomText(s.Rand, alphanumerics+"!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~", 20)
	case 6, 7:
		return "postgres://app:" + s.word(24) + "@db.example.com/shop"
	case 8, 9:
		return `{"user":"app","password":"` + s.word(24) + `"}`
	case 10, 11:
		return b64(string(s.bytes(32)))
	case 12, 13:
		return s.hex(40)
	case 14:
		return s.uuid()
	case 15, 16:
		return "sk_live_" + s.word(24)
	}
	return s.word(32)
}

func (s sample) target() string {
	query := url.Values{"q": {"red shoes & socks"}, "next": {"https://shop.example.com/cart?id=" + s.hex(8)}, "page": {"2"}}
	return []string{"/api/v1/orders/" + s.uuid(), "/search?" + query.Encode(), "/static/app." + s.hex(16) + ".js", "/healthz"}[s.IntN(4)]
}

func (s sample) jsonLine() string {
	entry := map[string]any{"time": s.time(), "level": "info", "msg": "request completed", "trace_id": s.hex(32), "url": s.target()}
	switch s.IntN(4) {
	case 0:
		entry["body"] = fmt.Sprintf(`{"user":"app","order":%q,"items":[{"sku":%q,"name":"Café crème"}]}`, s.uuid(), s.word(10))
	case 1:
		entry["error"] = "dial \"postgres://db.example.com/shop\": timeout\n\tat shop/store.(*Pool).Get(pool.go:81)\n\tat main.go:12"
	case 2:
		entry["etag"] = b64(string(s.bytes(20)))
	}
	line, _ := json.Marshal(entry)
	return string(line) + "\n"
}

func (s sample) accessLine() string {
	const agent = "Mozilla/5.0 (X11; Linux x86_64) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/126.0.0.0 Safari/537.36"
	return fmt.Sprintf(`10.2.%d.%d - - [14/Mar/2026:09:12:%02d +0000] "GET %s HTTP/1.1" 200 %d "-" %q`+"\n",
		s.IntN(256), s.IntN(256), s.IntN(60), s.target(), s.IntN(9000), agent)
}

func (s sample) textLine() string {
	return s.time() + []string{
		" INFO pulled the image registry.example.com/shop/web@sha256:" + s.hex(64),
		" WARN the worker's queue is 93% full, and will refuse the job " + s.uuid(),
		" INFO compiled /home/runner/work/shop/src/components/Checkout.tsx in 41 ms",
	}[s.IntN(3)] + "\n"
}

// BenchmarkSearch searches logs and hostile input for 10,000 secrets and their parts. Each block of 1 MiB has one.
func BenchmarkSearch(b *testing.B) {
	s := sample{rand.New(rand.NewPCG(1, 0))}
	var parts []valuepart.Part
	for i := range 10_000 {
		parts = append(parts, valuepart.Split(dsv.SecretOf([]byte(s.secret(i))))...)
	}
	start, _ := usage(b)
	m := New(parts)
	ready, _ := usage(b)
	leak := b64(string(parts[len(parts)-1].Text.Reveal())) + "\n"
	inUTF16 := func(line string) string { return strings.Join(strings.Split(line, ""), "\x00") + "\x00" }
	for _, input := range []struct {
		name string
		line func() string
	}{
		{"json-log", s.jsonLine},
		{"access-log", s.accessLine},
		{"text-log", s.textLine},
		{"utf16-log", func() string { return inUTF16(s.textLine()) }},
		{"binary", func() string { return string(s.bytes(100)) }},
		{"base64", func() string { return b64(string(s.bytes(57))) + "\n" }},
		{"backslashes", func() string { return `\\\\\\\\` }},
		{"quotes", func() string { return `''''''''` }},
	} {
		b.Run(input.name, func(b *testing.B) {
			block := []byte(leak)
			for len(block) < 1<<20 {
				block = append(block, input.line()...)
			}
			found := 0
			scanner := m.Scanner(func(Match) { found++ })
			before, _ := usage(b)
			for b.Loop() {
				_, _ = scanner.Write(block)
			}
			scanner.End()
			after, peak := usage(b)
			if found != b.N {
				b.Fatalf("%d found, want %d", found, b.N)
			}
			b.ReportMetric(float64(b.N*len(block))/1e6/(after-before), "MB/cpu-s")
			b.ReportMetric(ready-start, "setup-cpu-s")
			b.ReportMetric(peak, "peak-MB")
		})
	}
	b.Run("file-name", func(b *testing.B) {
		for b.Loop() {
			scanner := m.Scanner(func(Match) { b.Fatal("a value was found") })
			_, _ = scanner.Write([]byte("src/components/Checkout.tsx"))
			scanner.End()
		}
	})
}
