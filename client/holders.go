package client

import (
	"cmp"
	"context"
	"net/http"
	"strings"
	"sync"

	"github.com/dsvault/dsv"
)

// The codes of errors that only an end-to-end client has.
const (
	CodeNeedsGateway dsv.Code = "needs_gateway"     // KindInvalid: only a client without a fingerprint can make this call
	CodeFingerprint  dsv.Code = "wrong_fingerprint" // KindUnavailable: the fingerprint is of another cluster, or its members are gone
)

// Holders makes the calls of one end-to-end token directly at the nodes that hold the shards. Package e2e implements
// it. Programs should neither call nor implement it, since a later release may add methods. Each method retries until
// its context's deadline.
type Holders interface {
	Read(ctx context.Context, p dsv.Path, o dsv.ReadOptions, value bool) (dsv.Found, error)
	Write(ctx context.Context, ns dsv.Namespace, op dsv.Op, o WriteOptions) (dsv.Written, error)
	Batch(ctx context.Context, ns dsv.Namespace, ops []dsv.Op, o WriteOptions) (dsv.BatchResult, error)
	Env(ctx context.Context, ns dsv.Namespace, r dsv.EnvRequest, o WriteOptions) (dsv.Env, error)
	SetLimits(ctx context.Context, ns dsv.Namespace, change dsv.LimitsChange, o WriteOptions) (dsv.NamespaceLimits, error)

	// Query serves a GET of the native API that reads no value. target is its path and query.
	Query(ctx context.Context, target string, header http.Header) (http.Header, []byte, error)

	CreateChild(ctx context.Context, r dsv.ChildRequest) (dsv.Login, error)
	LookupChild(ctx context.Context, ref dsv.TokenRef) (dsv.Identity, error)
	RevokeChild(ctx context.Context, ref dsv.TokenRef) error
	RevokeSelf(ctx context.Context) error

	// Close closes the idle connections. Calls that are under way continue.
	Close()
}

// extendedHolders has further methods of package e2e. Adding them to Holders would break programs that implement it.
type extendedHolders interface {
	PutSetting(ctx context.Context, s dsv.Setting) (dsv.SettingApplied, error)

	SetInherits(ctx context.Context, ns dsv.Namespace, r dsv.InheritsRequest, o WriteOptions) error
	// AllowsAll reports whether an identity may list all keys of a namespace, and with values read them too.
	AllowsAll(me dsv.Identity, ns dsv.Namespace, values bool) bool
	// AllowTree refuses unless the token has the verbs on all secrets in and below a namespace.
	AllowTree(ctx context.Context, ns dsv.Namespace, verbs []string) error
	// CheckPurges returns the error with which a batch of purges would be refused for the sake of a rotation record.
	CheckPurges(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error
	// PurgeRecords purges the rotation records of the secrets that are about to be purged.
	PurgeRecords(ctx context.Context, ns dsv.Namespace, purges []dsv.Op) error

	// Login gets an end-to-end pass, and returns it with its Holders. It needs no token.
	Login(ctx context.Context, r dsv.LoginRequest) (dsv.Login, Holders, error)
	// As returns the Holders of another token. Like the result of Login, it keeps what is known of the cluster.
	As(token dsv.Secret) (Holders, error)
}

// ErrNeedsGateway is the error of a call that an end-to-end client cannot make, because a single node (a gateway) would
// have to carry it out. Compare with [errors.Is].
var ErrNeedsGateway = dsv.E(dsv.KindInvalid, CodeNeedsGateway,
	"is not available in end-to-end mode: make this call with an ordinary token, and without the fingerprint")

// EndToEnd reports whether the client has a fingerprint, and so sends no token and no value to any node.
func (c *Client) EndToEnd() bool { return c.cfg.Fingerprint != "" }

// fingerprintFault says why the fingerprint of cfg cannot be used, or returns "".
func fingerprintFault(cfg Config) string {
	const digits = 64
	switch {
	case cfg.Fingerprint == "":
		return ""
	case len(cfg.Fingerprint) != digits || strings.Trim(cfg.Fingerprint, "0123456789abcdef") != "":
		return "must be 64 characters of [0-9a-f], as dsvctl protect prints it"
	case cfg.Connect == nil:
		return "needs package client/e2e: use its New or FromEnv"
	case cfg.HTTPClient != nil || cfg.Node != "":
		return "cannot be combined with HTTPClient or Node, since the client connects to each node"
	}
	return ""
}

// tokenFaultIn is tokenFault for a client with or without a fingerprint.
func tokenFaultIn(endToEnd bool, token string) string {
	rest, marked := strings.CutPrefix(token, dsv.EndToEndPrefix)
	switch {
	case !endToEnd || token == "":
		return tokenFault(token)
	case !marked || rest == "":
		return `does not begin with "e2e.", and only such a token goes with a fingerprint: ` +
			"get one from dsvctl token create --end-to-end, or leave the fingerprint out"
	}
	return tokenFault(rest)
}

// holdersCache keeps the Holders of the token that was used last. Each Holders is derived from the previous one, so a
// change of token never makes the client accept an older CONFIG.
type holdersCache struct {
	mu      sync.Mutex
	token   string // "" if holders has no token, or is closed
	holders Holders
}

// lastOrConnect returns the Holders that was used last. If there is none yet, it connects with token, which may be "".
func (c *holdersCache) lastOrConnect(cfg *Config, endpoints []string, token string) (Holders, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.holders != nil {
		return c.holders, nil
	}
	return c.connect(cfg, endpoints, token)
}

// connect replaces the cached Holders with one that knows nothing of the cluster yet. The caller holds c.mu.
func (c *holdersCache) connect(cfg *Config, endpoints []string, token string) (Holders, error) {
	cfgCopy := *cfg
	cfgCopy.Endpoints = endpoints
	cfgCopy.Token = dsv.SecretOf([]byte(token))
	holders, err := cfg.Connect(cfgCopy)
	if err != nil {
		return nil, err
	}
	c.replace(token, holders)
	return holders, nil
}

// forToken returns the Holders of a token, and caches it.
func (c *holdersCache) forToken(cfg *Config, endpoints []string, token string) (Holders, error) {
	if _, err := c.lastOrConnect(cfg, endpoints, token); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if token != "" && c.token == token {
		return c.holders, nil
	}
	extended, ok := c.holders.(extendedHolders)
	if !ok {
		return c.connect(cfg, endpoints, token)
	}
	holders, err := extended.As(dsv.SecretOf([]byte(token)))
	if err != nil {
		return nil, err
	}
	c.replace(token, holders)
	return holders, nil
}

// login logs in, and caches the Holders of the new pass, so that its first call finds the connections open.
func (c *holdersCache) login(ctx context.Context, cfg *Config, endpoints []string, r dsv.LoginRequest) (dsv.Login, error) {
	ctx, cancel := context.WithTimeout(ctx, cfg.Timeout)
	defer cancel()
	last, err := c.lastOrConnect(cfg, endpoints, "")
	if err != nil {
		return dsv.Login{}, err
	}
	extended, ok := last.(extendedHolders)
	if !ok {
		return dsv.Login{}, ErrNeedsGateway
	}
	login, holders, err := extended.Login(ctx, r)
	if err != nil {
		named := *dsv.AsError(err)
		named.Op = "login"
		return dsv.Login{}, &named
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replace(string(login.Token.Reveal()), holders)
	return login, nil
}

// replace closes the cached Holders, and caches another. The caller holds c.mu.
func (c *holdersCache) replace(token string, holders Holders) {
	if c.holders != nil {
		c.holders.Close()
	}
	c.token = token
	c.holders = holders
}

func (c *holdersCache) close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.replace("", c.holders)
}

// doAtHolders is doAs for an end-to-end client. doAs hands it every call of such a client, so none reaches a gateway.
func (c *Client) doAtHolders(ctx context.Context, q *call, token string) (_ *response, err error) {
	defer func() {
		if err != nil {
			named := *dsv.AsError(err)
			named.Op, named.Path = q.op, q.name
			err = &named
		}
	}()
	if q.atHolders == nil && q.method != http.MethodGet {
		return nil, ErrNeedsGateway
	}
	holders, err := c.holders.forToken(&c.cfg, c.endpoints, token)
	if err != nil {
		return nil, err
	}
	if q.atHolders != nil {
		return nil, q.atHolders(ctx, holders)
	}
	header, body, err := holders.Query(ctx, q.url, q.header)
	if err != nil {
		return nil, err
	}
	c.reportLag(header)
	return newResponse(http.StatusOK, header, body), nil
}

// atHolders makes a call of an end-to-end client. op and name are for errors.
func atHolders[T any](ctx context.Context, c *Client, op, name string, do func(context.Context, Holders) (T, error)) (out T, err error) {
	q := &call{op: op, name: name}
	q.atHolders = func(ctx context.Context, h Holders) (err error) {
		out, err = do(ctx, h)
		return err
	}
	_, err = c.do(ctx, q)
	return out, err
}

// atExtendedHolders is atHolders for a method of extendedHolders.
func atExtendedHolders[T any](ctx context.Context, c *Client, op string, ns dsv.Namespace, do func(context.Context, extendedHolders) (T, error)) (T, error) {
	return atHolders(ctx, c, op, ns.String(), func(ctx context.Context, h Holders) (out T, _ error) {
		extended, ok := h.(extendedHolders)
		if !ok {
			return out, ErrNeedsGateway
		}
		return do(ctx, extended)
	})
}

func (c *Client) readAtHolders(ctx context.Context, op string, p dsv.Path, o *dsv.ReadOptions, value bool) (dsv.Found, error) {
	return atHolders(ctx, c, op, p.String(), func(ctx context.Context, h Holders) (dsv.Found, error) {
		return h.Read(ctx, p, *cmp.Or(o, &dsv.ReadOptions{}), value)
	})
}

// writeAtHolders completes op with the key of p and with the condition of o.
func (c *Client) writeAtHolders(ctx context.Context, name string, p dsv.Path, op dsv.Op, o *WriteOptions) (dsv.Written, error) {
	options := *cmp.Or(o, &WriteOptions{})
	op.Key = p.Key
	op.IfVersion = options.IfVersion
	op.Value = valueOf(op)
	return atHolders(ctx, c, name, p.String(), func(ctx context.Context, h Holders) (dsv.Written, error) {
		return h.Write(ctx, p.NS, op, options)
	})
}
