package leaks

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/pem"
	"fmt"
	"io"
	"syscall"
	"testing"

	"github.com/dsvault/dsv"
)

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

// usage returns the processor time of this process, and the most memory that it has had.
func usage(b *testing.B) (seconds, peakMB float64) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return float64(u.Utime.Nano()+u.Stime.Nano()) / 1e9, float64(u.Maxrss) * 1024 / 1e6
}

// BenchmarkScan searches 256 MiB for 10,000 secrets. Each MiB has one of them.
func BenchmarkScan(b *testing.B) {
	key := func(int) []byte { return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: randomBytes(2400)}) }
	mixed := func(i int) []byte {
		if i%20 == 0 {
			return key(i)
		}
		shapes := []string{"%s", "sk_live_%s", "postgres://app:%s@db.example.com/shop", `{"user":"app","password":"%s"}`}
		return fmt.Appendf(nil, shapes[i%4], rand.Text())
	}
	log := func() []byte {
		return fmt.Appendf(nil, `{"user":"app","msg":"connected to postgres://db.example.com/shop","id":"%s"}`+"\n", rand.Text())
	}
	oneLine := func() []byte { return base64.StdEncoding.AppendEncode(nil, randomBytes(300)) }
	b.Run("mixed/log", func(b *testing.B) { benchmarkScan(b, mixed, log) })
	b.Run("mixed/one-line", func(b *testing.B) { benchmarkScan(b, mixed, oneLine) })
	b.Run("keys/log", func(b *testing.B) { benchmarkScan(b, key, log) })
}

func benchmarkScan(b *testing.B, value func(int) []byte, filler func() []byte) {
	versions := make([]Version, 10_000)
	for i := range versions {
		versions[i] = Version{Number: uint64(i), Value: dsv.SecretOf(value(i))}
	}
	block := bytes.Clone(versions[1].Value.Reveal())
	for len(block) < 1<<20 {
		block = append(block, filler()...)
	}
	start, _ := usage(b)
	scan := NewScan(versions, Wanted{})
	ready, _ := usage(b)
	const blocks = 256
	for b.Loop() {
		var input []io.Reader
		for range blocks {
			input = append(input, bytes.NewReader(block))
		}
		scan.Stream(b.Context(), "-", io.MultiReader(input...))
	}
	end, peak := usage(b)
	if found := len(scan.Findings) + scan.Unlisted; found != b.N*blocks {
		b.Fatalf("%d found, want %d", found, b.N*blocks)
	}
	b.ReportMetric(float64(b.N*blocks*len(block))/1e6/(end-ready), "MB/cpu-s")
	b.ReportMetric(ready-start, "setup-cpu-s")
	b.ReportMetric(peak, "peak-MB")
}
