package dev_test

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/dev"
	"github.com/dsvault/dsv/tests/kit/long"
)

// TestListensOnLoopbackOnly asks the kernel where this process listens while a
// cluster runs in it.
func TestListensOnLoopbackOnly(t *testing.T) {
	long.Only(t)
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	for name, opt := range map[string]dev.Options{"in a directory": {}, "in memory": {Memory: true}} {
		t.Run(name, func(t *testing.T) {
			cluster(t, opt)
			tcp, udp := 0, 0
			for _, s := range listening(t) {
				if !strings.HasPrefix(s, "tcp 0100007F:") && !strings.HasPrefix(s, "udp 0100007F:") { // 127.0.0.1 as the kernel writes it
					t.Errorf("listens on %s", s)
				}
				if strings.HasPrefix(s, "tcp") {
					tcp++
				} else {
					udp++
				}
			}
			// API, peer and gossip of five nodes, three keepers, the broker.
			if tcp != 3*5+dev.Keepers+1 || udp != 5 {
				t.Errorf("listens on %d TCP and %d UDP ports, want 19 and 5", tcp, udp)
			}
		})
	}
}

// listening lists this process's sockets that take connections or datagrams
// from anybody: protocol and local address in hexadecimal digits.
func listening(t *testing.T) (found []string) {
	t.Helper()
	own := map[string]bool{}
	fds, err := filepath.Glob("/proc/self/fd/*")
	if err != nil {
		t.Fatal(err)
	}
	for _, fd := range fds {
		if to, err := os.Readlink(fd); err == nil {
			own[to] = true
		}
	}
	const listen, unconnected = "0A", "07"
	for protocol, state := range map[string]string{"tcp": listen, "tcp6": listen, "udp": unconnected, "udp6": unconnected} {
		table, err := os.ReadFile("/proc/self/net/" + protocol)
		if err != nil {
			continue // a machine without IPv6
		}
		for _, line := range strings.Split(string(table), "\n")[1:] {
			f := strings.Fields(line) // number, local, remote, state, …, inode tenth
			if len(f) > 9 && f[3] == state && own[fmt.Sprintf("socket:[%s]", f[9])] {
				found = append(found, protocol+" "+f[1])
			}
		}
	}
	return found
}
