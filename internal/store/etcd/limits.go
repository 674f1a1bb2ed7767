package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/store/driver"
)

const (
	// The settings that operators are told to use: round numbers above what the largest commit needs.
	minTxnOps       = 50_000
	minRequestBytes = 10 << 20

	// opOverhead is what the encoding adds to a row in a request, in bytes.
	opOverhead = 16
	// grpcAllowance is how many bytes etcd lets a message exceed --max-request-bytes by, unless it is a write.
	grpcAllowance = 512 << 10
)

// checkMembers checks the limits of each member that answers, and returns the id of their cluster.
func checkMembers(ctx context.Context, cfg driver.Config, key string) (cluster string, err error) {
	clusters := make([]string, len(cfg.Addresses))
	errs := make([]error, len(cfg.Addresses))
	lists.Parallel(cfg.Addresses, func(i int, address string) {
		var err error
		clusters[i], err = checkMember(ctx, cfg, address, key)
		if err != nil {
			errs[i] = fmt.Errorf("etcd at %s: %w", address, err)
		}
	})
	err = errors.Join(errs...)
	clusters = slices.Compact(slices.DeleteFunc(clusters, func(id string) bool { return id == "" }))
	switch {
	case len(clusters) == 0 || errors.Is(err, driver.ErrMisconfigured):
		return "", err
	case len(clusters) > 1:
		return "", fmt.Errorf("%w: store.addresses names members of different etcd clusters", driver.ErrMisconfigured)
	}
	return clusters[0], nil
}

// checkMember sends requests as large as the largest commit, since etcd does not report its limits. They are reads
// without a key, which etcd refuses for that fault once they have passed the limits. So they cost it no log or quota.
func checkMember(ctx context.Context, cfg driver.Config, address, key string) (cluster string, err error) {
	secure := newHostTLS(cfg)
	client, err := connect(cfg, secure, address)
	if err != nil {
		return "", err
	}
	defer client.Close()
	soon, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	response, err := client.Get(soon, key)
	if err != nil {
		return "", secure.explain(err)
	}

	manyOps := slices.Repeat([]clientv3.Op{clientv3.OpGet("")}, driver.MaxRows+1)
	_, err = client.Txn(ctx).Else(manyOps...).Commit()
	if errors.Is(err, rpctypes.ErrEmptyKey) {
		size := driver.MaxBytes + driver.MaxRows*(len(key)+opOverhead) + grpcAllowance
		_, err = client.Get(ctx, "", clientv3.WithRange(strings.Repeat("x", size)))
	}
	if status.Code(err) == codes.ResourceExhausted || errors.Is(err, rpctypes.ErrTooManyOps) {
		return "", fmt.Errorf("%w: it refuses the largest commit (%w). "+
			"Start every member with --max-txn-ops=%d and --max-request-bytes=%d",
			driver.ErrMisconfigured, err, minTxnOps, minRequestBytes)
	}
	if err != nil && !errors.Is(err, rpctypes.ErrEmptyKey) {
		return "", err
	}
	return fmt.Sprintf("%x", response.Header.ClusterId), nil
}
