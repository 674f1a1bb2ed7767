package client_test

import (
	"context"
	"fmt"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/trial"
)

// Each write makes a new version, and the earlier ones stay readable.
func Example() {
	stop := trial.Cluster() // This stands for `dsvnode dev` and its exports.
	defer stop()

	ctx := context.Background()
	c, err := client.FromEnv()
	if err != nil {
		panic(err)
	}
	defer c.Close()
	path, err := dsv.ParsePath("shop/prod", "DB_PASSWORD")
	if err != nil {
		panic(err)
	}
	for _, password := range []string{"first", "second"} {
		if _, err := c.Put(ctx, path, dsv.SecretOf([]byte(password)), nil); err != nil {
			panic(err)
		}
	}

	latest, err := c.Get(ctx, path, nil)
	if err != nil {
		panic(err)
	}
	fmt.Printf("version %d is %s\n", latest.Version, latest.Value.Reveal())

	earlier, err := c.Get(ctx, path, &dsv.ReadOptions{Version: 1})
	if err != nil {
		panic(err)
	}
	fmt.Printf("version %d is %s\n", earlier.Version, earlier.Value.Reveal())
	// Output:
	// version 2 is second
	// version 1 is first
}

// A batch changes several secrets of one namespace together, or none of them.
func ExampleClient_Batch() {
	stop := trial.Cluster() // This stands for `dsvnode dev` and its exports.
	defer stop()

	ctx := context.Background()
	c, err := client.FromEnv()
	if err != nil {
		panic(err)
	}
	defer c.Close()
	user, err := dsv.ParsePath("shop/prod", "DB_USER")
	if err != nil {
		panic(err)
	}
	password, err := dsv.ParsePath("shop/prod", "DB_PASSWORD")
	if err != nil {
		panic(err)
	}
	create := []dsv.Op{
		{Kind: dsv.OpCreate, Key: user.Key, Value: dsv.SecretOf([]byte("shop"))},
		{Kind: dsv.OpCreate, Key: password.Key, Value: dsv.SecretOf([]byte("s3cret"))},
	}
	result, err := c.Batch(ctx, user.NS, create, nil)
	if err != nil {
		panic(err)
	}
	fmt.Println("created:", len(result.Written))

	// Errors are told apart by their kinds and codes, and not by their texts.
	_, err = c.Batch(ctx, user.NS, create, nil)
	fmt.Println("creating them again is a conflict:", dsv.KindOf(err) == dsv.KindConflict)
	// Output:
	// created: 2
	// creating them again is a conflict: true
}

// A watcher passes each answer to its next call, and so misses no change in between.
func ExampleClient_Watch() {
	stop := trial.Cluster() // This stands for `dsvnode dev` and its exports.
	defer stop()

	ctx := context.Background()
	c, err := client.FromEnv()
	if err != nil {
		panic(err)
	}
	defer c.Close()
	path, err := dsv.ParsePath("shop/prod", "API_KEY")
	if err != nil {
		panic(err)
	}
	seen, err := c.Watch(ctx, path.NS, "", nil)
	if err != nil {
		panic(err)
	}
	if _, err := c.Put(ctx, path, dsv.SecretOf([]byte("s3cret")), nil); err != nil {
		panic(err)
	}

	seen, err = c.Watch(ctx, path.NS, "", &seen)
	if err != nil {
		panic(err)
	}
	for _, change := range seen.Changes {
		fmt.Println(change.Key, "has changed")
	}
	// Output: API_KEY has changed
}
