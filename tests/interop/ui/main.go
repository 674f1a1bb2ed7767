// Command ui runs the console's browser tests, whose command line it takes as arguments, against a cluster of real
// processes and an OpenID provider. run.sh starts it.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(command []string) error {
	if len(command) == 0 {
		return errors.New("no command to run: use make test-ui")
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, 20*time.Minute)
	defer cancel()
	dir, err := os.MkdirTemp("", "dsv-test-ui-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)

	provider, err := startProvider()
	if err != nil {
		return err
	}
	defer provider.Close()
	providerCA := filepath.Join(dir, "provider.crt")
	if err := os.WriteFile(providerCA, []byte(provider.CA), 0o600); err != nil {
		return err
	}
	c, err := cluster.Start(ctx, cluster.Options{Dir: dir, Bin: os.Getenv("DSV_TEST_BIN"), Configure: configure(provider.URL)})
	if err != nil {
		return err
	}
	defer c.Close()
	mux := controlNodes(c)
	mux.HandleFunc("POST /compose", readAsCompose)
	control := httptest.NewServer(mux)
	defer control.Close()

	tests := exec.CommandContext(ctx, command[0], command[1:]...)
	tests.Env = append(c.Ctl(ctx).Env,
		"DSV_TEST_BIN="+filepath.Dir(c.Program("dsvctl")),
		"DSV_TEST_CONTROL="+control.URL,
		"DSV_TEST_CLUSTER_FILE="+c.Layout().CustodianCluster(),
		"DSV_TEST_PROVIDER="+provider.URL,
		"DSV_TEST_PROVIDER_CA="+providerCA)
	tests.Stdout, tests.Stderr = os.Stdout, os.Stderr
	return tests.Run()
}

// startProvider starts a provider whose endpoints below /cors/ may be called by pages of any origin.
func startProvider() (*issuer.Issuer, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	provider := issuer.Serve(listener)
	provider.ServeUser(issuer.Claims{"sub": "1", "email": "bea@example.com", "email_verified": true, "groups": []string{"developers"}})
	provider.Mux.HandleFunc("/cors/", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Access-Control-Allow-Origin", "*")
		http.StripPrefix("/cors", provider.Mux).ServeHTTP(w, r)
	})
	return provider, nil
}

// configure names the provider to all nodes but the last, which serves no console.
func configure(provider string) func(*cluster.Cluster, int) error {
	return func(c *cluster.Cluster, i int) error {
		block := fmt.Sprintf("{authorization_url: %q, token_url: %q, client_id: console}", provider+"/authorize", provider+"/cors/token")
		if i == c.Nodes()-1 {
			block = "{disable: true}"
		}
		f, err := os.OpenFile(c.Layout().NodeConfig(c.NodeID(i)), os.O_APPEND|os.O_WRONLY, 0)
		if err != nil {
			return err
		}
		_, err = fmt.Fprintln(f, "console:", block)
		return errors.Join(err, f.Close())
	}
}

// controlNodes lets the tests kill and start nodes, as in POST /n1/kill.
func controlNodes(c *cluster.Cluster) *http.ServeMux {
	mux := http.NewServeMux()
	handle := func(node dsv.NodeID, verb string, act func() error) {
		mux.HandleFunc(fmt.Sprintf("POST /%s/%s", node, verb), func(w http.ResponseWriter, _ *http.Request) {
			if err := act(); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		})
	}
	for i := range c.Nodes() {
		handle(c.NodeID(i), "kill", c.Node(i).Kill)
		handle(c.NodeID(i), "start", c.Node(i).Start)
	}
	return mux
}

// readAsCompose answers with the variables that the parser of Docker Compose finds in the body.
func readAsCompose(w http.ResponseWriter, r *http.Request) {
	variables, err := dotenv.Parse(r.Body)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	_ = json.NewEncoder(w).Encode(variables) // The test notices a missing answer.
}
