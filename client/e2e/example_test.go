package e2e_test

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/tests/kit/trial"
)

// An end-to-end client has the usual calls for secrets, but splits and combines the values itself.
func Example() {
	stop := trial.ProtectedCluster("payments") // This stands for `dsvnode dev --protect payments` and its exports.
	defer stop()

	ctx := context.Background()
	c, err := e2e.FromEnv()
	if err != nil {
		panic(err)
	}
	defer c.Close()
	path, err := dsv.ParsePath("payments", "SIGNING_KEY")
	if err != nil {
		panic(err)
	}
	if _, err := c.Put(ctx, path, dsv.SecretOf([]byte("no node sees this")), nil); err != nil {
		panic(err)
	}

	found, err := c.Get(ctx, path, nil)
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s\n", found.Value.Reveal())

	_, err = c.Status(ctx)
	fmt.Println("status needs a gateway:", dsv.CodeOf(err) == client.CodeNeedsGateway)
	// Output:
	// no node sees this
	// status needs a gateway: true
}
