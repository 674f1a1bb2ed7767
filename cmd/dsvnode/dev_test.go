package main

import (
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
)

// If a port is in use, the error says what to type, and nothing else is printed.
func TestDevPortInUse(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	dir := t.TempDir()
	for _, args := range [][]string{{"--memory"}, {"--dir", dir}} {
		args = append([]string{"dev", "--port", strconv.Itoa(l.Addr().(*net.TCPAddr).Port)}, args...)
		out, err := exec.Command("dsvnode", args...).CombinedOutput()
		if err == nil || !strings.Contains(string(out), "address already in use") || !strings.Contains(string(out), "--port 0") || strings.Count(string(out), "\n") != 1 {
			t.Errorf("%q: %v: %s", args, err, out)
		}
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the next start with --port 0 would find a cluster on the old ports: %v %v", left, err)
	}
}
