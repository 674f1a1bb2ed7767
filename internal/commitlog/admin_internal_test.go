package commitlog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/internal/base/lists"
)

func TestBrokerMayComeBackEmpty(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*replicationView)
		absent []int32
		want   string
	}{
		"the others have all":  {func(*replicationView) {}, []int32{3}, "<nil>"},
		"none may be absent":   {func(*replicationView) {}, nil, "broker 3 does not run"},
		"it runs":              {func(v *replicationView) { v.live = []int32{1, 2, 3} }, []int32{3}, "broker 3 still runs"},
		"it is controller":     {func(v *replicationView) { v.controller = 3 }, []int32{3}, "broker 3 still runs"},
		"another is off":       {func(v *replicationView) { v.live = []int32{1} }, []int32{3}, "broker 2 does not run"},
		"it counts as a copy":  {func(v *replicationView) { v.partitions[0].ISR = []int32{1, 2, 3} }, []int32{3}, "relies on broker 3"},
		"it was the last copy": {func(v *replicationView) { v.partitions[0].Leader = -1 }, []int32{3}, "has no leader"},
		"a replica lags":       {func(v *replicationView) { v.partitions[0].ISR = []int32{1} }, []int32{3}, "broker 2 lacks records"},
		"a voter lags":         {func(v *replicationView) { v.ends[2] = 50 }, []int32{3}, "broker 2 lacks the newest"},
		"nothing commits":      {func(v *replicationView) { v.ends = map[int32]int64{1: 9, 2: 9, 3: 9} }, []int32{3}, "lacks the newest"},
		"elections go on":      {func(v *replicationView) { v.epoch = int32(v.ends[1]) }, []int32{3}, "lacks the newest"},
		"two are lost": {func(v *replicationView) {
			v.live = []int32{1}
			v.partitions[0].ISR = v.live
		}, []int32{2, 3}, "no majority"},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			end := int64(100)
			err := awaitInSync(ctx, func(context.Context) (replicationView, error) {
				end++
				v := replicationView{
					live:       []int32{1, 2},
					partitions: []kadm.PartitionDetail{{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2}}},
					controller: 1,
					ends:       map[int32]int64{1: end, 2: end - 1, 3: 90},
				}
				c.change(&v)
				return v, nil
			}, c.absent)
			if !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: got %v, want %q", name, err, c.want)
			}
		})
	}
}

func TestRepairACLs(t *testing.T) {
	kafka := crypt.Must(kfake.NewCluster(kfake.NumBrokers(1)))
	defer kafka.Close()
	admin := crypt.Must(NewAdmin(Config{Brokers: kafka.ListenAddrs(), Cluster: "prod"}))
	defer admin.Close()
	changed := func(change func(*ACL)) ACL {
		acl := nodeACLs("User:node", "prod.")[0]
		change(&acl)
		return acl
	}
	harmful := []ACL{
		changed(func(a *ACL) { a.Permission = kmsg.ACLPermissionTypeDeny }),
		changed(func(a *ACL) { a.Name, a.Operation = "pr", kadm.OpAll }),
		changed(func(a *ACL) { a.Name, a.Pattern, a.Principal = "*", kadm.ACLPatternLiteral, "User:keeper" }),
	}
	others := []ACL{
		changed(func(a *ACL) { a.Principal = "User:exporter" }),
		changed(func(a *ACL) { a.Name = "other." }),
	}
	if err := admin.createACLs(t.Context(), slices.Concat(harmful, others, nodeACLs("User:node", "prod.")[:1])); err != nil {
		t.Fatal(err)
	}

	created, deleted, err := admin.RepairACLs(t.Context(), "User:node", "User:keeper")
	if err != nil || len(created) != 4 || len(deleted) != len(harmful) {
		t.Errorf("created %v, deleted %v: %v", created, deleted, err)
	}
	got := slices.Sorted(slices.Values(lists.Map(crypt.Must(admin.listACLs(t.Context())), ACL.String)))
	want := []string{
		`ALLOW DELETE on "prod.log*" for "User:node"`,
		`ALLOW DESCRIBE on "kafka-cluster" for "User:node"`,
		`ALLOW DESCRIBE_CONFIGS on "prod.*" for "User:node"`,
		`ALLOW READ on "other.*" for "User:node"`,
		`ALLOW READ on "prod.*" for "User:exporter"`,
		`ALLOW READ on "prod.*" for "User:node"`,
		`ALLOW WRITE on "prod.*" for "User:node"`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if created, deleted, err := admin.RepairACLs(t.Context(), "User:node", "User:keeper"); err != nil || created != nil || deleted != nil {
		t.Errorf("a second run has created %v and deleted %v: %v", created, deleted, err)
	}
}

func TestCorrectTopicsCreatesNone(t *testing.T) {
	kafka := crypt.Must(kfake.NewCluster(kfake.NumBrokers(1)))
	defer kafka.Close()
	cfg := Config{Brokers: kafka.ListenAddrs(), Cluster: "prod", Partitions: 1}
	admin := crypt.Must(NewAdmin(cfg))
	defer admin.Close()
	if err := Init(t.Context(), cfg); err != nil {
		t.Fatal(err)
	}
	retention := []kadm.AlterConfig{{Name: "retention.ms", Value: new("1000")}}
	crypt.Must(kadm.NewClient(admin.client).AlterTopicConfigs(t.Context(), retention, "prod.log"))

	for _, want := range [][]Setting{{{"prod.log", "retention.ms", "1000", "-1"}}, nil} {
		if got, err := admin.CorrectTopics(t.Context()); err != nil || !slices.Equal(got, want) {
			t.Errorf("corrected %v, want %v: %v", got, want, err)
		}
	}
	if err := admin.DeleteTopic(t.Context(), "prod.control"); err != nil {
		t.Fatal(err)
	}
	_, err := admin.CorrectTopics(t.Context())
	if wrong, ok := errors.AsType[*SettingsError](err); !ok || wrong.Missing() != "prod.control" {
		t.Errorf("without a topic: %v", err)
	}
}

func TestTheGenerationOfATopic(t *testing.T) {
	cfg := Config{Cluster: "a.prod"}
	for topic, want := range map[string]int{
		"a.prod.log": 0, "a.prod.control": 0, "a.prod.log.12": 12, "a.prod.control.1": 1,
		"a.prod.log.0": -1, "a.prod.log.01": -1, "a.prod.log.-1": -1, "a.prod.logs": -1, "a.prod.x.log": -1, "prod.log": -1,
	} {
		if got, ours := cfg.generationOf(topic); ours != (want >= 0) || ours && got != want {
			t.Errorf("%s: got %d, %v", topic, got, ours)
		}
	}
}
