package e2e_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/client/e2e"
	"github.com/dsvault/dsv/internal/protocol/layers"
	"github.com/dsvault/dsv/tests/kit/programs"
)

// question is a read of an environment. only is a single key, or "" for all.
type question struct {
	ns    dsv.Namespace
	given []dsv.Namespace
	only  string
}

func (q question) options() *dsv.EnvironmentOptions {
	return &dsv.EnvironmentOptions{Inherits: q.given}
}

// wayIn is one way to read an environment. Its read returns an outcome, as layersModel.read does.
type wayIn struct {
	name string
	read func(context.Context, question) string

	readsOneKey   bool
	takesNoList   bool
	knowsNoRecord bool
	failsAlike    bool // a missing key and each refusal are refusedForFault
}

func waysIn(t *testing.T, token dsv.Secret, isEndToEnd bool) []wayIn {
	if isEndToEnd {
		return waysOfClient(pinned(t, client.Config{Token: token}, e2e.Transport{}))
	}
	c := must(client.New(client.Config{Endpoints: started.Endpoints(), CAPEM: exported("DSV_CA_PEM"), Token: token}))
	t.Cleanup(c.Close)
	plain := plainHTTP{&http.Client{Transport: trustingTransport(t)}, string(token.Reveal())}
	return append(waysOfClient(c),
		wayIn{name: "a client of an old node", read: goClient{ofOldNodeAs(t, token)}.all, knowsNoRecord: true},
		wayIn{name: "GET environment", read: plain.all},
		wayIn{name: "GET environment-secrets/KEY", read: plain.one, readsOneKey: true},
		wayIn{name: "dsvctl run", read: newDsvctl(t, token).run},
		wayIn{name: "@all", read: plain.vaultAll, takesNoList: true})
}

func waysOfClient(c *client.Client) []wayIn {
	g := goClient{c}
	return []wayIn{
		{name: "Environment", read: g.all},
		{name: "ListEnvironment", read: g.listed},
		{name: "GetInherited", read: g.one, readsOneKey: true},
		{name: "a template", read: g.template, readsOneKey: true, takesNoList: true, failsAlike: true},
	}
}

func outcomeOfCode(code dsv.Code) string {
	if code == dsv.CodeNotFound {
		return outcomeOfValues(nil)
	}
	return "refused: " + string(code)
}

func outcomeOf(err error, secrets ...dsv.Found) string {
	if err != nil {
		return outcomeOfCode(dsv.CodeOf(err))
	}
	values := map[string]string{}
	for _, found := range secrets {
		values[found.Key] = string(found.Value.Reveal())
	}
	return outcomeOfValues(values)
}

type goClient struct{ c *client.Client }

func (g goClient) all(ctx context.Context, q question) string {
	env, err := g.c.Environment(ctx, q.ns, q.options())
	return outcomeOf(err, env.Secrets...)
}

// listed reads each secret in the layer and at the version that the list names, as the console does.
func (g goClient) listed(ctx context.Context, q question) string {
	env, err := g.c.ListEnvironment(ctx, q.ns, q.options())
	if err == nil {
		err = layers.Refusal(env)
	}
	for i := 0; err == nil && i < len(env.Secrets); i++ {
		listed := env.Secrets[i]
		env.Secrets[i], err = g.c.Get(ctx, layers.PathOf(listed), &dsv.ReadOptions{Version: listed.Version})
	}
	return outcomeOf(err, env.Secrets...)
}

func (g goClient) one(ctx context.Context, q question) string {
	found, err := g.c.GetInherited(ctx, in(q.ns, q.only), q.options())
	return outcomeOf(err, found)
}

func (g goClient) template(ctx context.Context, q question) string {
	env, err := g.c.Env(ctx, q.ns, dsv.EnvRequest{Text: fmt.Appendf(nil, "%s=secret(%[1]s)\n", q.only)}, nil)
	if err == nil {
		return strings.TrimSpace(env.Rendered)
	}
	switch code := dsv.CodeOf(err); code {
	case dsv.CodeDenied, dsv.CodeNotFound, dsv.CodeExpired, dsv.CodeDestroyed:
		return refusedForFault
	default:
		return "refused: " + string(code)
	}
}

// dsvctl is the real program, with nothing but the cluster's variables.
type dsvctl struct {
	program, dir string
	env          []string
}

func newDsvctl(t *testing.T, token dsv.Secret) dsvctl {
	dir := t.TempDir()
	return dsvctl{filepath.Join(must(programs.Dir()), "dsvctl"), dir, []string{
		"HOME=" + dir,
		"PATH=" + os.Getenv("PATH"),
		"DSV_ADDR=" + started.Endpoints()[0],
		"DSV_CA_PEM=" + string(exported("DSV_CA_PEM")),
		"DSV_TOKEN=" + string(token.Reveal()),
	}}
}

func (d dsvctl) run(ctx context.Context, q question) string {
	stack := layers.Join(append(slices.Clone(q.given), q.ns))
	cmd := exec.CommandContext(ctx, d.program, "-o", "json", "run", "-n", stack, "--", "env")
	cmd.Dir = d.dir
	cmd.Env = d.env
	output, err := cmd.Output()
	if failed, ok := errors.AsType[*exec.ExitError](err); ok {
		return outcomeOfReport(failed.Stderr)
	}
	values := map[string]string{}
	for line := range strings.Lines(string(must(output, err))) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), "="); slices.Contains(modelKeys, name) {
			values[name] = value
		}
	}
	return outcomeOfValues(values)
}

// outcomeOfReport reads the error that dsvctl has printed after its notes.
func outcomeOfReport(stderr []byte) string {
	lines := strings.Split(strings.TrimSpace(string(stderr)), "\n")
	var report struct{ Code dsv.Code }
	if err := json.Unmarshal([]byte(lines[len(lines)-1]), &report); err != nil {
		return string(stderr)
	}
	if report.Code == dsv.CodeDestroyed || report.Code == dsv.CodeExpired {
		return refusedForFault
	}
	return outcomeOfCode(report.Code)
}

// plainHTTP reads as a program without any library of DSV does.
type plainHTTP struct {
	client *http.Client
	token  string
}

// get decodes the answer, be it an error or not, and returns its status.
func (p plainHTTP) get(ctx context.Context, path string, into any) int {
	r := must(http.NewRequestWithContext(ctx, http.MethodGet, started.Endpoints()[0]+path, nil))
	r.Header.Set("Authorization", "Bearer "+p.token)
	r.Header.Set("Accept", "application/json")
	response := must(p.client.Do(r))
	defer response.Body.Close()
	must(0, json.NewDecoder(response.Body).Decode(into))
	return response.StatusCode
}

func (q question) url(route string) string {
	address := "/v1/ns/" + url.PathEscape(q.ns.String()) + route
	if len(q.given) > 0 {
		address += "?inherits=" + url.QueryEscape(layers.Join(q.given))
	}
	return address
}

type plainSecret struct {
	Key   string
	Value []byte
}

func (p plainHTTP) all(ctx context.Context, q question) string {
	var got struct {
		Code    dsv.Code
		Secrets []plainSecret
	}
	if p.get(ctx, q.url("/environment"), &got) != http.StatusOK {
		return "refused: " + string(got.Code)
	}
	values := map[string]string{}
	for _, secret := range got.Secrets {
		values[secret.Key] = string(secret.Value)
	}
	return outcomeOfValues(values)
}

func (p plainHTTP) one(ctx context.Context, q question) string {
	var got struct {
		Code dsv.Code
		plainSecret
	}
	if p.get(ctx, q.url("/environment-secrets/"+q.only), &got) != http.StatusOK {
		return outcomeOfCode(got.Code)
	}
	return outcomeOfValues(map[string]string{got.Key: string(got.Value)})
}

func (p plainHTTP) vaultAll(ctx context.Context, q question) string {
	var got struct {
		Data struct{ Data map[string]string }
	}
	switch status := p.get(ctx, "/v1/"+q.ns.String()+"/data/@all", &got); status {
	case http.StatusOK, http.StatusNotFound:
		return outcomeOfValues(got.Data.Data)
	case http.StatusForbidden:
		return refusedForRights
	case http.StatusBadRequest:
		return refusedForFault
	default:
		return http.StatusText(status)
	}
}
