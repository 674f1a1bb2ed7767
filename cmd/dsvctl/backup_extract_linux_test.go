package main

import (
	"bytes"
	"crypto/rand"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/internal/operator/setup"
)

var (
	extractSecrets = flag.Int("extract.secrets", 100_000, "how many secrets BenchmarkExtractCheck stores")
	extractBytes   = flag.Int("extract.bytes", 100, "how long their values are")
)

// BenchmarkExtractCheck times dsvctl backup extract --check on three backups of a real cluster that has one large
// namespace. It reports the processor time and the peak memory of that process.
func BenchmarkExtractCheck(b *testing.B) {
	lay := setup.Layout{Dir: b.TempDir()}
	c, err := dev.Start(b.Context(), dev.Options{Dir: lay.Dir})
	if err != nil {
		b.Fatal(err)
	}
	defer c.Close()
	dsvctl := func(stdin []byte, args ...string) string {
		cmd := exec.Command("dsvctl", args...)
		cmd.Stdin = bytes.NewReader(stdin)
		cmd.Stderr = b.Output()
		cmd.Env = []string{"DSV_ADDR=" + strings.Join(c.Endpoints(), ","), "DSV_CA=" + lay.CACert(),
			"DSV_TOKEN_FILE=" + lay.Token(), "DSV_ADMIN_TOKEN_FILE=" + lay.AdminToken()}
		out, err := cmd.Output()
		if err != nil {
			b.Fatal(err)
		}
		return strings.TrimSpace(string(out))
	}
	var secrets []byte
	value := make([]byte, *extractBytes/2)
	for i := range *extractSecrets {
		rand.Read(value)
		secrets = fmt.Appendf(secrets, "KEY_%d: \"%x\"\n", i, value)
	}
	dsvctl(secrets, "secret", "import", "-n", "team-a/app", "--format", "yaml", "--timeout", "1m", "-")
	check := []string{"backup", "extract", "--check", "--cluster", lay.CustodianCluster(),
		"--key", lay.CustodianKey("person-1"), "--key", lay.CustodianKey("person-2")}
	for _, node := range []string{"n3", "n4", "n5"} {
		check = append(check, dsvctl(nil, "backup", node, "--out", b.TempDir(), "--cluster", lay.CustodianCluster()))
	}
	if err := c.Close(); err != nil {
		b.Fatal(err)
	}

	for b.Loop() {
		var out strings.Builder
		cmd := exec.Command("dsvctl", check...)
		cmd.Stdout = &out
		cmd.Stderr = b.Output()
		peak, err := runForPeakMemory(cmd)
		if err != nil || !strings.HasPrefix(out.String(), fmt.Sprintf("rebuilt %d versions", *extractSecrets)) {
			b.Fatal(out.String(), err)
		}
		b.ReportMetric(float64(peak)/1e6, "peak-MB")
		b.ReportMetric((cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()).Seconds(), "cpu-s/op")
	}
}

// runForPeakMemory returns the most bytes that the command had resident. It reads them while the command runs, because
// the usage that Linux reports at its end includes the memory of this process.
func runForPeakMemory(cmd *exec.Cmd) (peak int64, err error) {
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	ended := make(chan error)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			return peak, err
		case <-time.After(10 * time.Millisecond):
		}
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // It may have ended.
		_, line, _ := strings.Cut(string(status), "VmHWM:")
		var kibibytes int64
		_, _ = fmt.Sscan(line, &kibibytes)
		peak = max(peak, kibibytes<<10)
	}
}
