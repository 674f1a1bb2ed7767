package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"os"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/base/textfile"
	"github.com/dsvault/dsv/internal/protocol/carried"
)

// FromEnv returns a client that is configured by the variables that dsvctl reads: DSV_ADDR, DSV_TOKEN or else
// DSV_TOKEN_FILE, and DSV_CA_PEM or else DSV_CA. The client follows changes of the token file; see [Config.TokenFile].
// Without a token it logs in with the JWT of [JWTFromEnv], and uses DSV_BINDING and DSV_AUDIENCE if they are set. Any
// error is KindInvalid.
func FromEnv() (*Client, error) { return FromEnvWith(nil) }

// FromEnvWith is FromEnv with a [Config.Connect]. Without one, DSV_FINGERPRINT is refused.
func FromEnvWith(connect func(Config) (Holders, error)) (*Client, error) {
	cfg := Config{Endpoints: strings.Split(os.Getenv("DSV_ADDR"), ","), CAPEM: []byte(os.Getenv("DSV_CA_PEM"))}
	cfg.Fingerprint = os.Getenv("DSV_FINGERPRINT")
	cfg.Connect = connect
	if len(cfg.CAPEM) == 0 {
		cfg.CAFile = os.Getenv("DSV_CA")
	}
	cfg.Token = TokenOf([]byte(os.Getenv("DSV_TOKEN")))
	if os.Getenv("DSV_TOKEN") == "" {
		cfg.TokenFile = os.Getenv("DSV_TOKEN_FILE")
	}
	if cfg.Endpoints[0] == "" {
		return nil, dsv.Invalid("DSV_ADDR", "is not set: name the nodes, like https://n1:8400,https://n2:8400")
	}
	hasToken := cfg.Token.Len() > 0 || cfg.TokenFile != ""
	findJWT := JWTFromEnv
	if cfg.Fingerprint != "" {
		findJWT = EndToEndJWTFromEnv
	}
	if jwt := findJWT(os.Getenv, os.Getenv("DSV_AUDIENCE")); jwt != nil && !hasToken {
		cfg.Login = &AutoLogin{JWT: jwt, Binding: os.Getenv("DSV_BINDING")}
		return New(cfg)
	}
	token, err := newTokenSource(cfg)
	switch {
	case err == nil && token.current() == "", err != nil && errors.Is(err, errEmptyTokenFile):
		return nil, dsv.Invalid("DSV_TOKEN", "is not set, and DSV_TOKEN_FILE names no file with a token")
	case err != nil && err.Field == tokenFileField:
		return nil, dsv.Invalid("DSV_TOKEN_FILE", err.Detail)
	}
	return newClient(cfg, token, err)
}

// TokenOf returns the token in the text of a file, without the byte order mark and line ends that editors add. The text
// may be UTF-16.
func TokenOf(text []byte) dsv.Secret {
	return dsv.SecretOf(bytes.TrimSpace(textfile.Decode(text)))
}

// Env stores the enc() values of a .env file in a namespace and reads its secret() references, all or none. The error
// has a Fault for each line that is wrong. A file may have at most 1 MiB, 256 enc() and 2,000 secret(). The JSON,
// Expires, Due and Metadata of a value apply to the version that it creates.
//
// The cluster does not keep a refusal of this call under its idempotency key. So a refusal that follows a try without a
// response is reported as KindUnknownOutcome.
func (c *Client) Env(ctx context.Context, ns dsv.Namespace, r dsv.EnvRequest, o *WriteOptions) (dsv.Env, error) {
	if c.EndToEnd() {
		return c.envAtHolders(ctx, ns, r, o)
	}
	q := &call{op: "env", name: ns.String(), method: http.MethodPost, url: nsURL(ns) + "/env", header: http.Header{"Content-Type": {"application/json"}}}
	if q.read = !mayStore(r); !q.read {
		c.setWriteHeaders(q, o)
	}
	if len(r.Values) > 0 || bytes.Contains(r.Text, []byte("enc(")) { // A dry run sends them too.
		q.valueNS = ns
	}
	q.mayOverlap = q.read
	q.refusalsNotStored = true
	q.flag("update", r.Update)
	q.flag("dry_run", r.DryRun)
	q.param("answer", r.Answer)
	q.param("dialect", r.Dialect)
	q.param("allow", strings.Join(r.Allow, ","))
	q.param("at", dsv.Time{Time: r.At}.String())
	q.setConsistency(r.Consistency, nil)
	text, _ := json.Marshal(string(r.Text)) // a string always encodes
	size := len(text) + 64
	for _, v := range r.Values {
		options, _ := json.Marshal(envOptions(v)) // They always encode.
		size += 2*v.Value.Len() + 2*dsv.MaxName + len(options)
	}
	q.body = append(append(append(make([]byte, 0, size), `{"text":`...), text...), `,"values":{`...) // The buffer must never grow, which would leave a copy of the values.
	for _, v := range r.Values {
		q.body = append(q.body, `"`+v.Key.String()+`":`...)
		q.body = append(dsv.AppendWithValue(q.body, envOptions(v), valueOf(dsv.Op{Kind: dsv.OpPut, Value: v.Value})), ',')
	}
	q.body = append(bytes.TrimSuffix(q.body, []byte(",")), "}}"...)
	defer clear(q.body)
	var got struct {
		dsv.Env
		References []struct {
			dsv.Reference
			Value []byte
		} `json:"references"`
	}
	a, err := c.fetch(ctx, q, &got)
	got.Position = a.position
	for _, ref := range got.References {
		ref.Reference.Value = dsv.SecretOf(ref.Value)
		got.Env.References = append(got.Env.References, ref.Reference)
	}
	return got.Env, err
}

func (c *Client) envAtHolders(ctx context.Context, ns dsv.Namespace, r dsv.EnvRequest, o *WriteOptions) (dsv.Env, error) {
	r.Values = lists.Map(r.Values, func(v dsv.Op) dsv.Op {
		op := envOptions(v)
		op.Kind = dsv.OpPut
		op.Key = v.Key
		op.Value = v.Value
		return op
	})
	var options WriteOptions
	if o != nil && mayStore(r) {
		options = *o
	}
	return atHolders(ctx, c, "env", ns.String(), func(ctx context.Context, h Holders) (dsv.Env, error) {
		return h.Env(ctx, ns, r, options)
	})
}

func mayStore(r dsv.EnvRequest) bool { return !r.DryRun && bytes.Contains(r.Text, []byte("enc(")) }

// envOptions returns the fields of v that apply to the value of an enc(), apart from its key and bytes.
func envOptions(v dsv.Op) dsv.Op {
	return carried.OfOp(v).Apply(dsv.Op{IfVersion: v.IfVersion, Metadata: v.Metadata})
}
