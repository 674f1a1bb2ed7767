//go:build pprof

package main

import (
	"fmt"
	"log"
	"net"
	"net/http"
	_ "net/http/pprof"
	"os"
	"path/filepath"
)

// A build with the tag pprof serves Go's profiles on the socket $PPROF_DIR/PID, for tests/bench/peer. No release has
// that tag, because the stacks of goroutines can show secrets.
func init() {
	dir := os.Getenv("PPROF_DIR")
	if dir == "" {
		return
	}
	listener, err := net.Listen("unix", filepath.Join(dir, fmt.Sprint(os.Getpid())))
	if err != nil {
		log.Fatal(err)
	}
	go func() { log.Fatal(http.Serve(listener, nil)) }()
}
