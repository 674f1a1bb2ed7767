package sdk

import (
	"crypto/rand"
	"encoding/json"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv/tests/kit/programs"
)

// request is one call. Lists have pages of two names, and "watch" returns the next item of the
// driver's one watch. In a "crowd", Count new clients each read a secret at once.
type request struct {
	Op        string            `json:"op"`
	NS        string            `json:"ns"`
	Key       string            `json:"key,omitempty"`
	Value     string            `json:"value,omitempty"`
	Values    map[string]string `json:"values,omitempty"`
	Version   uint64            `json:"version,omitempty"`
	IfVersion *uint64           `json:"if_version,omitempty"`
	Count     int               `json:"count,omitempty"`
}

// answer is the result of a call. Error is the name of a kind.
type answer struct {
	Value   string            `json:"value,omitempty"`
	Values  map[string]string `json:"values,omitempty"`
	Version uint64            `json:"version,omitempty"`
	Keys    []string          `json:"keys,omitempty"`
	Error   string            `json:"error,omitempty"`
	Detail  string            `json:"detail,omitempty"`
}

// language says how to start a driver.
type language struct {
	name    string
	command []string
}

func languages() []language {
	pythonDriver := programs.InRoot("sdk/python/tests/driver.py")
	return []language{
		{"go", []string{os.Args[0]}},
		{"python", []string{python, pythonDriver, "sync"}},
		{"python-async", []string{python, pythonDriver, "async"}},
		{"node", []string{"node", programs.InRoot("sdk/node/test/driver.ts")}},
	}
}

// inEachLanguage runs a scenario with all clients at once, and beside other such scenarios.
func inEachLanguage(t *testing.T, scenario func(*testing.T, language)) {
	t.Parallel()
	for _, l := range languages() {
		t.Run(l.name, func(t *testing.T) {
			t.Parallel()
			scenario(t, l)
		})
	}
}

// environ returns the variables of a program that uses all nodes with all rights, except as the
// given ones say. It has none of the identities that the machine may offer.
func environ(variables ...string) []string {
	inherited := slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "DSV_") || strings.HasPrefix(v, "ACTIONS_ID_TOKEN_")
	})
	usual := []string{
		addresses(nodes.Endpoints()...),
		"DSV_CA=" + nodes.Layout().CACert(),
		"DSV_TOKEN_FILE=" + nodes.Layout().Token(),
	}
	return slices.Concat(inherited, usual, variables)
}

func addresses(urls ...string) string { return "DSV_ADDR=" + strings.Join(urls, ",") }

// driver is a running client, with a namespace of its own.
type driver struct {
	t       *testing.T
	name    string
	ns      string
	calls   *json.Encoder
	answers *json.Decoder
}

func (l language) start(t *testing.T, variables ...string) *driver {
	t.Helper()
	cmd := exec.Command(l.command[0], l.command[1:]...)
	cmd.Env = environ(variables...)
	cmd.Env = append(cmd.Env, goDriverVariable+"=1", "PYTHONPATH="+programs.InRoot("sdk/python/src"))
	cmd.Stderr = os.Stderr
	input, err := cmd.StdinPipe()
	check(t, err)
	output, err := cmd.StdoutPipe()
	check(t, err)
	check(t, cmd.Start())
	t.Cleanup(func() {
		check(t, input.Close())
		check(t, cmd.Wait())
	})
	return &driver{t, l.name, "sdk/" + rand.Text(), json.NewEncoder(input), json.NewDecoder(output)}
}

// send starts a call. Its NS is appended to the driver's namespace.
func (d *driver) send(r request) {
	d.t.Helper()
	r.NS = d.ns + r.NS
	check(d.t, d.calls.Encode(r))
}

func (d *driver) receive() (got answer) {
	d.t.Helper()
	check(d.t, d.answers.Decode(&got))
	return got
}

// expect waits for the answer to the oldest call that has none yet.
func (d *driver) expect(want answer) {
	d.t.Helper()
	got := d.receive()
	want.Detail = got.Detail
	if len(got.Keys) == 0 {
		got.Keys = nil
	}
	if !reflect.DeepEqual(got, want) {
		d.t.Fatalf("%s answered %+v, want %+v", d.name, got, want)
	}
}

func (d *driver) call(r request, want answer) {
	d.t.Helper()
	d.send(r)
	d.expect(want)
}

// createAndRead fails if the write took effect twice, or met its own earlier try.
func (d *driver) createAndRead(key string) {
	d.t.Helper()
	d.call(request{Op: "create", Key: key, Value: "v"}, answer{Version: 1})
	d.call(request{Op: "get", Key: key}, answer{Value: "v", Version: 1})
}
