package rotation

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/dsvault/dsv/internal/ctl/rotate/target"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// runApplication is the program under dsvctl run. It logs in again and again, and prints a line each time.
func runApplication() {
	c := target.Credential{Username: os.Getenv("APP_USER"), Password: os.Getenv("APP_PASSWORD")}
	for {
		for address := range strings.FieldsSeq(os.Getenv("APP_ADDRESSES")) {
			if err := login(context.Background(), os.Getenv("APP_SERVER"), address, os.Getenv("APP_CA"), c); err != nil {
				fmt.Printf("failed %q\n", err)
			} else {
				fmt.Println("ok", c.Password)
			}
		}
		time.Sleep(50 * time.Millisecond) // The others need the processor too.
	}
}

// application follows the output of that program.
type application struct {
	*database
	stop func()

	mu       sync.Mutex
	password string // of its last login
	logins   int
	failures []string
}

func startApplication(d *database) *application {
	self, err := os.Executable()
	d.must(err)
	template := d.write("app.env", fmt.Sprintf("APP_USER=secret(%[1]s#username)\nAPP_PASSWORD=secret(%[1]s#password)\n", d.secret))
	cmd := d.dsvctl(d.issue("application", []string{"read", "watch"}, d.ns), "run", "--watch", "--env-file", template, "--", self)
	cmd.Env = append(cmd.Env, "APP_SERVER="+d.kind, "APP_CA="+d.server.Config.CA, "APP_ADDRESSES="+strings.Join(d.server.Config.Addresses, " "))
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	cmd.Stdout = nil
	stdout, err := cmd.StdoutPipe()
	d.must(err)
	d.must(cmd.Start())
	a := &application{database: d}
	var reading sync.WaitGroup
	reading.Go(func() {
		for lines := bufio.NewScanner(stdout); lines.Scan(); {
			a.note(lines.Text())
		}
	})
	a.stop = sync.OnceFunc(func() {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		reading.Wait()
		_ = cmd.Wait() // It ends by the signal.
	})
	d.t.Cleanup(a.stop)
	return a
}

func (a *application) note(line string) {
	a.mu.Lock()
	defer a.mu.Unlock()
	password, worked := strings.CutPrefix(line, "ok ")
	if !worked {
		a.failures = append(a.failures, line)
		return
	}
	a.password = password
	a.logins++
}

// catchUp waits until the application has logged in with the published password. It takes the place of the period.
func (a *application) catchUp() {
	a.t.Helper()
	published := a.credential(0).Password
	a.must(cluster.Retry(a.ctx, waitTimeout, func() error {
		a.mu.Lock()
		defer a.mu.Unlock()
		if a.failures != nil {
			a.t.Fatalf("%d logins of the application have failed, first: %s", len(a.failures), a.failures[0])
		}
		if a.password != published {
			return fmt.Errorf("after %d logins, the application has none with the published password", a.logins)
		}
		return nil
	}))
}
