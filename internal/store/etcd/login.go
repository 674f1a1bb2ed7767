package etcd

import (
	"context"
	"errors"
	"sync/atomic"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/dsvault/dsv/internal/store/driver"
)

// login gives each request the token of a user. The client library could do that, but it sends an expired token along
// when it asks for the next one, which etcd 3.4 refuses. It also never reads the password again.
type login struct {
	cfg driver.Config
	// token is nil until the next login, and empty while etcd has authentication turned off.
	token atomic.Pointer[string]
	// lock is held during a login, since each costs etcd a bcrypt hash and a commit.
	lock chan struct{}
}

func newLogin(cfg driver.Config) *login { return &login{cfg: cfg, lock: make(chan struct{}, 1)} }

func (l *login) dialOptions() []grpc.DialOption {
	return []grpc.DialOption{grpc.WithChainUnaryInterceptor(l.unary), grpc.WithChainStreamInterceptor(l.stream)}
}

// unary repeats a request once if etcd refuses its token. Such a request has had no effect.
func (l *login) unary(
	ctx context.Context, method string, request, reply any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	if _, isLogin := request.(*etcdserverpb.AuthenticateRequest); isLogin {
		return invoke(ctx, method, request, reply, conn, options...)
	}
	for repeated := false; ; repeated = true {
		token, err := l.current(ctx, conn)
		if err != nil {
			return err
		}
		err = invoke(withToken(ctx, *token), method, request, reply, conn, options...)
		refused := needsLogin(err, *token)
		// A restored etcd does not refuse a token that is newer than its backup: it lets the request wait.
		if refused || status.Code(err) == codes.DeadlineExceeded {
			l.token.CompareAndSwap(token, nil)
		}
		if !refused || repeated {
			return err
		}
	}
}

// stream always logs in again, because etcd reports a watch's expired token only inside the stream.
func (l *login) stream(
	ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn, method string, open grpc.Streamer, options ...grpc.CallOption,
) (grpc.ClientStream, error) {
	token, err := l.authenticate(ctx, conn)
	if err != nil {
		return nil, err
	}
	return open(withToken(ctx, *token), desc, conn, method, options...)
}

// current returns the token, and logs in if there is none.
func (l *login) current(ctx context.Context, conn *grpc.ClientConn) (*string, error) {
	if token := l.token.Load(); token != nil {
		return token, nil
	}
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	if token := l.token.Load(); token != nil {
		return token, nil
	}
	return l.authenticate(ctx, conn)
}

func (l *login) authenticate(ctx context.Context, conn *grpc.ClientConn) (*string, error) {
	password, err := l.cfg.ReadPassword()
	if err != nil {
		return nil, err
	}
	request := &etcdserverpb.AuthenticateRequest{Name: l.cfg.User, Password: password}
	response, err := etcdserverpb.NewAuthClient(conn).Authenticate(ctx, request, grpc.WaitForReady(true))
	if err != nil && !errors.Is(rpctypes.Error(err), rpctypes.ErrAuthNotEnabled) {
		return nil, err
	}
	token := response.GetToken()
	l.token.Store(&token)
	return &token, nil
}

func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
}

// needsLogin reports whether a new token may cure the error of a request.
func needsLogin(err error, token string) bool {
	switch rpctypes.Error(err) {
	case rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision, rpctypes.ErrUserEmpty:
		return true
	case rpctypes.ErrPermissionDenied: // Without a token, etcd takes the name in a client certificate for the user.
		return token == ""
	}
	return false
}
