package cmdutil

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dsvault/dsv/internal/ctl/terminal"
)

func TestASlowCommandShowsAWaitNotice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, err := os.Create(filepath.Join(t.TempDir(), "log"))
		if err != nil {
			t.Fatal(err)
		}
		defer log.Close()
		expect := func(when string, want int) {
			synctest.Wait()
			if text, _ := os.ReadFile(log.Name()); strings.Count(string(text), "waiting") != want {
				t.Errorf("%s it has said %q", when, text)
			}
		}
		slowInput := func(ctx context.Context) {
			_, _ = terminal.Await(ctx, func() (time.Time, error) { return <-time.After(time.Minute), nil })
		}
		a := &App{Stdout: os.Stdout, Stderr: log, Getenv: func(string) string { return "" }}
		ctx := startWaitNotice(t.Context(), a)
		slowInput(ctx)
		expect("at a prompt", 0)
		time.Sleep(time.Second)
		expect("after a second", 1)
		slowInput(ctx)
		time.Sleep(time.Minute)
		expect("later", 1)
	})
}

func TestNoNoteOfWaitingGetsIntoACapturedValue(t *testing.T) {
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	defer w.Close()
	if a := (&App{Stdout: w, Stderr: w, Getenv: func(string) string { return "" }}); showsWaitNotes(a) {
		t.Error("it would")
	}
}
