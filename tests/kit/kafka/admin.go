package kafka

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/keys/identity"
)

// Admin manages a cluster over TLS, with the brokers' own certificate.
type Admin struct {
	cl  *kgo.Client
	adm *kadm.Client
}

// Admin returns a client for a cluster whose TLSDir comes from dsvctl init. The caller closes it.
func (c *Cluster) Admin() (*Admin, error) {
	dir := c.state.Options.TLSDir
	config, err := identity.HTTPClientTLS(filepath.Join(dir, "ca.crt"))
	if err != nil {
		return nil, err
	}
	cert, err := tls.LoadX509KeyPair(filepath.Join(dir, "tls.crt"), filepath.Join(dir, "tls.key"))
	if err != nil {
		return nil, err
	}
	config.Certificates = []tls.Certificate{cert}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.TLSBrokers()...), kgo.DialTLSConfig(config), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return nil, err
	}
	return &Admin{cl, kadm.NewClient(cl)}, nil
}

// Close ends the connections.
func (a *Admin) Close() { a.cl.Close() }

// AllowNodes creates the ACL of the manual for the topics with a prefix.
func (a *Admin) AllowNodes(ctx context.Context, prefix string) error {
	acl := kadm.NewACLs().Allow("User:node").Topics(prefix).ResourcePatternType(kadm.ACLPatternPrefixed).
		Operations(kadm.OpRead, kadm.OpWrite, kadm.OpDescribeConfigs)
	results, err := a.adm.CreateACLs(ctx, acl)
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	return err
}

// Roles is who leads a cluster. An epoch grows with each election.
type Roles struct {
	Controller      int
	ControllerEpoch int
	LeaderEpochs    int // the sum for all partitions
}

// Roles asks the brokers who leads.
func (a *Admin) Roles(ctx context.Context) (Roles, error) {
	req := kmsg.NewPtrDescribeQuorumRequest()
	req.Topics = []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}
	resp, err := req.RequestWith(ctx, a.cl)
	if err != nil {
		return Roles{}, err
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return Roles{}, err
	}
	quorum := resp.Topics[0].Partitions[0]
	if err := kerr.ErrorForCode(quorum.ErrorCode); err != nil {
		return Roles{}, err
	}
	roles := Roles{Controller: int(quorum.LeaderID), ControllerEpoch: int(quorum.LeaderEpoch)}
	topics, err := a.adm.ListTopics(ctx)
	topics.EachPartition(func(p kadm.PartitionDetail) { roles.LeaderEpochs += int(p.LeaderEpoch) })
	return roles, err
}

// Lead returns nil if a broker leads all partitions, and all replicas are in sync. Otherwise it asks Kafka to elect that
// broker, and returns an error.
func (a *Admin) Lead(ctx context.Context, broker int) error {
	topics, err := a.adm.ListTopics(ctx)
	if err != nil {
		return err
	}
	var pending error
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if int(p.Leader) != broker || int(p.Replicas[0]) != broker || len(p.ISR) < len(p.Replicas) {
			pending = fmt.Errorf("kafka: broker %d leads %s, and %v are in sync", p.Leader, p.Topic, p.ISR)
		}
	})
	if pending == nil {
		return nil
	}
	_, err = elect(ctx, a.adm, func(p kadm.PartitionDetail) int { return slices.Index(p.Replicas, int32(broker)) })
	return errors.Join(pending, err)
}
