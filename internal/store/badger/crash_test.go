package badger

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/dsvault/dsv/internal/store"
)

const childDir = "STORE_CHILD_DIR"

// TestMain is also the process that TestC16 kills.
func TestMain(m *testing.M) {
	if dir := os.Getenv(childDir); dir != "" {
		child(dir)
	}
	os.Exit(m.Run())
}

// child writes numbers from four goroutines, telling each after its commit.
func child(dir string) {
	s, err := Open(Options{Dir: dir, EncryptionKey: testKey(), memTable: 1 << 20})
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	for g := range 4 {
		go func() {
			for i := 0; ; i++ {
				tx, _ := s.Begin(context.Background(), store.ReadWrite)
				k := fmt.Sprintf("n:%d:%d", g, i)
				v := binary.BigEndian.AppendUint64(nil, uint64(i))
				err := errors.Join(tx.Put([]byte(k), v), tx.Put(fmt.Append(nil, "last:", g), v),
					tx.Put(fmt.Append(nil, "pad:", g), make([]byte, i%97*100)), tx.Commit())
				if err != nil {
					fmt.Println("error", err)
				}
				fmt.Println("ack", k)
			}
		}()
	}
	select {}
}

func startChild(t *testing.T, dir string) (*exec.Cmd, *bufio.Scanner) {
	t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childDir+"="+dir)
	out, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	return cmd, bufio.NewScanner(out)
}

// noteAck takes in what the child says of a commit.
func noteAck(t *testing.T, line string, acked map[string]bool) {
	t.Helper()
	key, ok := strings.CutPrefix(line, "ack ")
	if !ok {
		t.Fatalf("child: %s", line)
	}
	acked[key] = true
}

func TestC16KillAfterAck(t *testing.T) {
	for round := range 3 {
		dir, acked := t.TempDir(), map[string]bool{}
		cmd, lines := startChild(t, dir)
		for n := 0; n < 700*(round+1) && lines.Scan(); n++ {
			noteAck(t, lines.Text(), acked)
		}
		must(t, cmd.Process.Kill())
		for lines.Scan() { // acknowledged before it died
			noteAck(t, lines.Text(), acked)
		}
		_ = cmd.Wait()
		s := openTest(t, dir, Options{memTable: 1 << 20})
		same(t, "whole", s.Intact(), false)
		checkAfterKill(t, s, acked)
		must(t, s.Close())
	}
}

func checkAfterKill(t *testing.T, s *Store, acked map[string]bool) {
	t.Helper()
	tx := begin(t, s, store.ReadOnly)
	defer tx.Abort()
	for key := range acked {
		if getIn(t, tx, key) == "-" {
			t.Fatalf("%s was acknowledged and is gone", key)
		}
	}
	for g := range 4 { // no transaction is there in part
		n, err := tx.Count(fmt.Appendf(nil, "n:%d:", g))
		must(t, err)
		last, err := tx.Get(fmt.Append(nil, "last:", g))
		if n == 0 { // On a busy machine, the end can come before this writer's first commit.
			wantErr(t, err, store.ErrNotFound)
			continue
		}
		must(t, err)
		same(t, "transactions", int(binary.BigEndian.Uint64(last)), n-1)
	}
}
