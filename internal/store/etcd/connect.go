package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"

	"github.com/dsvault/dsv/internal/store/driver"
)

const connectTimeout = 5 * time.Second

// connect returns a client of the members at some addresses.
func connect(cfg driver.Config, secure *hostTLS, addresses ...string) (*clientv3.Client, error) {
	retries := backoff.DefaultConfig
	retries.MaxDelay = 2 * time.Second // By default a node would reconnect up to two minutes after etcd is back.
	options := []grpc.DialOption{
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: retries, MinConnectTimeout: connectTimeout}),
		// To size its windows by itself, gRPC would follow each answer with a ping.
		grpc.WithStaticStreamWindowSize(minRequestBytes),
		grpc.WithStaticConnWindowSize(minRequestBytes),
	}
	if cfg.TLS != nil {
		options = append(options, grpc.WithTransportCredentials(secure))
	}
	if cfg.User != "" {
		options = append(options, newLogin(cfg).dialOptions()...)
	}
	client, err := clientv3.New(clientv3.Config{
		Endpoints:            addresses,
		DialTimeout:          connectTimeout,
		DialKeepAliveTime:    10 * time.Second,
		DialKeepAliveTimeout: connectTimeout,
		DialOptions:          options,
		MaxCallSendMsgSize:   minRequestBytes,
		Logger:               zap.NewNop(),
	})
	return client, secure.explain(err)
}

// hostTLS gives each member a TLS configuration for its own host name.
type hostTLS struct {
	credentials.TransportCredentials
	config    func(host string) *tls.Config
	lastError atomic.Pointer[error] // of the last failed handshake, which the client reports as a timeout
}

func newHostTLS(cfg driver.Config) *hostTLS {
	return &hostTLS{TransportCredentials: credentials.NewTLS(nil), config: cfg.TLS}
}

// explain adds the last failed handshake to an error of the client.
func (h *hostTLS) explain(err error) error {
	if refusal := h.lastError.Load(); err != nil && refusal != nil {
		return errors.Join(*refusal, err)
	}
	return err
}

func (h *hostTLS) Clone() credentials.TransportCredentials { return h }

func (h *hostTLS) ClientHandshake(
	ctx context.Context, authority string, raw net.Conn,
) (net.Conn, credentials.AuthInfo, error) {
	host, _, err := net.SplitHostPort(authority)
	if err != nil {
		host = authority
	}
	conn, info, err := credentials.NewTLS(h.config(host)).ClientHandshake(ctx, authority, raw)
	if err != nil {
		h.lastError.Store(&err)
	}
	return conn, info, err
}
