package commitlog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/dsvault/dsv/internal/base/crypt"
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
		"it was the last copy": {func(v *replicationView) { v.partitions[0].Leader = -1 }, []int32{3}, "no running broker"},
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

func TestAllowKeepsTheOperatorsACLs(t *testing.T) {
	kafka := crypt.Must(kfake.NewCluster(kfake.NumBrokers(1)))
	defer kafka.Close()
	admin := crypt.Must(NewAdmin(Config{Brokers: kafka.ListenAddrs()}))
	defer admin.Close()
	for _, prefix := range []string{"prod.", "other."} {
		if created, err := admin.Allow(t.Context(), "User:node", prefix); err != nil || created != (prefix == "prod.") {
			t.Fatalf("%s: created %v, %v", prefix, created, err)
		}
	}
	all := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Allow().AllowHosts().Operations(kadm.OpAny)
	var got []string
	for _, acl := range crypt.Must(kadm.NewClient(admin.client).DescribeACLs(t.Context(), all))[0].Described {
		got = append(got, fmt.Sprint(acl.Operation, " ", acl.Name))
	}
	slices.Sort(got)
	if want := []string{"DELETE prod.log", "DESCRIBE_CONFIGS prod.", "READ prod.", "WRITE prod."}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
