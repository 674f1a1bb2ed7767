package sdk

import (
	"context"
	"errors"
	"fmt"
	"os"
	"testing"

	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/tests/kit/cluster"
)

// python is the interpreter that has the library's dependencies and the tools of its tests.
var python = os.Getenv("DSV_TEST_PYTHON")

// All tests share these. Those that harm a node do not run in parallel with others.
var (
	nodes    *cluster.Cluster
	operator *client.Client
)

func TestMain(m *testing.M) {
	var err error
	switch {
	case os.Getenv(goDriverVariable) != "":
		err = driveGoClient()
	case python == "":
		fmt.Println("make test-sdk runs these tests")
	default:
		err = runWithCluster(m)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func runWithCluster(m *testing.M) (err error) {
	dir, err := os.MkdirTemp("", "dsv-sdk-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	options := cluster.Options{Dir: dir, Bin: os.Getenv("DSV_TEST_BIN"), SharedAudience: true}
	if nodes, err = cluster.Start(context.Background(), options); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, nodes.Close()) }()
	if operator, err = nodes.LongTimeoutClient(); err != nil {
		return err
	}
	defer operator.Close()
	if m.Run() != 0 {
		return errors.New("a test has failed")
	}
	return nil
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
