// Command load writes and reads secrets while a script works on the cluster, and then checks its ledger.
//
//	load NAMESPACE
//
// It finds the cluster in DSV_ADDR, DSV_CA and DSV_TOKEN_FILE, and talks with the script through files in a folder with
// the name of the namespace:
//
//   - It creates acknowledged after each acknowledged write that began without that file.
//   - When stop appears, it ends the writes and creates stopped.
//   - From then on, it checks the ledger whenever check appears. It creates held, or exits with an error.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

const (
	pause             = 200 * time.Millisecond
	versionsPerSecret = 5
)

type load struct {
	ledger.Ledger
	namespace string
}

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: load NAMESPACE")
	}
	ctx := context.Background()
	l := load{namespace: os.Args[1]}
	l.run(ctx)
	l.create("stopped")
	for {
		time.Sleep(pause)
		if os.Remove(l.file("check")) == nil {
			l.check(ctx)
			l.create("held")
		}
	}
}

// connect returns a client for each node. It reads the files again, since a restore replaces the CA and the token.
func connect() []*client.Client {
	return lists.Map(strings.Split(os.Getenv("DSV_ADDR"), ","), func(address string) *client.Client {
		return crypt.Must(client.New(client.Config{Endpoints: []string{address}, CAFile: os.Getenv("DSV_CA"), TokenFile: os.Getenv("DSV_TOKEN_FILE")}))
	})
}

func (l *load) run(ctx context.Context) {
	nodes := connect()
	lists.Parallel(nodes, func(n int, node *client.Client) {
		for i := 0; !l.exists("stop"); i++ {
			path := crypt.Must(dsv.ParsePath(l.namespace, fmt.Sprintf("K%d_%d", n, i/versionsPerSecret)))
			awaited := !l.exists("acknowledged")
			w := l.Write(ctx, node.Put, path, fmt.Sprint(i))
			if awaited && w.Result == ledger.Acknowledged {
				l.create("acknowledged")
			}
			_ = l.Read(ctx, nodes[(n+1)%len(nodes)], path) // Check reports a wrong answer.
			time.Sleep(pause)
		}
	})
	fmt.Printf("%d writes: %d acknowledged, %d refused, %d of unknown outcome\n", len(l.Writes()),
		l.Count(ledger.Acknowledged), l.Count(ledger.Refused), l.Count(ledger.Unknown)+l.Count(ledger.Unanswered))
}

func (l *load) check(ctx context.Context) {
	report, err := ledger.Check(ctx, &l.Ledger, connect(), ledger.Options{Timeout: 2 * time.Minute, OneNode: true, NoOperations: true})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d versions were read back, and agree with the ledger\n", report.Versions)
}

func (l *load) file(name string) string { return filepath.Join(l.namespace, name) }
func (l *load) create(name string)      { _ = crypt.Must(os.Create(l.file(name))).Close() }

func (l *load) exists(name string) bool {
	_, err := os.Stat(l.file(name))
	return err == nil
}
