// Command load writes and reads secrets while brokers.sh works on the brokers, and then checks its ledger.
//
//	load ACKNOWLEDGED STOP
//
// It creates the first file after each acknowledged write that began without it, and goes on until the second exists.
// It finds the cluster in DSV_ADDR, DSV_CA and DSV_TOKEN_FILE.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

const (
	pause             = 500 * time.Millisecond
	versionsPerSecret = 5
)

func main() {
	if len(os.Args) != 3 {
		log.Fatal("usage: load ACKNOWLEDGED STOP")
	}
	ctx := context.Background()
	addresses := strings.Split(os.Getenv("DSV_ADDR"), ",")
	nodes := lists.Map(addresses, func(address string) *client.Client {
		return crypt.Must(client.New(client.Config{Endpoints: []string{address}, CAFile: os.Getenv("DSV_CA"), TokenFile: os.Getenv("DSV_TOKEN_FILE")}))
	})

	var l ledger.Ledger
	lists.AtOnce(nodes, func(n int, node *client.Client) {
		for i := 0; !exists(os.Args[2]); i++ {
			path := crypt.Must(dsv.ParsePath("load", fmt.Sprintf("K%d_%d", n, i/versionsPerSecret)))
			awaited := !exists(os.Args[1])
			w := l.Write(ctx, node.Put, path, fmt.Sprint(i))
			if awaited && w.Fate == ledger.Acknowledged {
				_ = crypt.Must(os.Create(os.Args[1])).Close()
			}
			_ = l.Read(ctx, nodes[(n+1)%len(nodes)], path) // Check reports a wrong answer.
			time.Sleep(pause)
		}
	})

	fmt.Printf("%d writes: %d acknowledged, %d refused, %d of unknown outcome\n", len(l.Writes()),
		l.Count(ledger.Acknowledged), l.Count(ledger.Refused), l.Count(ledger.Unknown)+l.Count(ledger.Unanswered))
	report, err := ledger.Check(ctx, &l, nodes, ledger.Options{Patience: 2 * time.Minute, OneNode: true, NoOperations: true})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("%d versions were read back, and agree with the ledger\n", report.Versions)
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
