package rights

import (
	"fmt"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	dsvclient "github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/bench/usage"
	processes "github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/core"
)

// benchRules returns the rules of one of many roles: prefixes, keys, wildcards and exceptions, all beside the secrets
// that are read. Only the last rule of the last role allows those.
func benchRules(role int) []dsv.Rule {
	forms := []string{"apps/t%d", "apps/shop/prod:K%d", "apps/shop/prod:db%d-*", "apps/*/dev%d", "apps/t%d except apps/*/prod"}
	var texts []string
	for i := range auth.MaxRules {
		texts = append(texts, fmt.Sprintf(forms[i%len(forms)]+"=read,list", role*auth.MaxRules+i))
	}
	if role == auth.MaxRoles-1 {
		texts[len(texts)-1] = "apps/shop except apps/shop/dev=read"
	}
	return core.Rules(texts...)
}

// BenchmarkManyRules reads from five real nodes, in turns with one rule and with 16 roles of 64 rules. It reports the
// medians of the second's rate over the first's, by the clock and by the nodes' processor time.
func BenchmarkManyRules(b *testing.B) {
	const clients, readsEach = 16, 25
	ctx := b.Context()
	c := crypt.Must(processes.Start(ctx, processes.Options{Dir: b.TempDir(), Bin: os.Getenv("DSV_TEST_BIN"), Partitions: 2}))
	defer c.Close()
	owner := crypt.Must(c.Client())
	defer owner.Close()
	readerWith := func(name string, roles ...[]dsv.Rule) *dsvclient.Client {
		request := auth.TokenRequest{Name: name}
		for i, rules := range roles {
			role := dsv.Role{PolicyItem: dsv.PolicyItem{Name: fmt.Sprint(name, i)}, Rules: rules}
			if err := c.PutAdminSetting(ctx, owner, crypt.Must(auth.RoleSetting(role))); err != nil {
				b.Fatal(err)
			}
			request.Roles = append(request.Roles, role.Name)
		}
		token := crypt.Must(c.Issue(ctx, owner, request))
		return crypt.Must(dsvclient.New(dsvclient.Config{Token: token.Text(), Endpoints: c.Endpoints(), CAFile: c.Layout().CACert()}))
	}
	var many [][]dsv.Rule
	for role := range auth.MaxRoles {
		many = append(many, benchRules(role))
	}
	readers := []*dsvclient.Client{readerWith("one", core.Rules("apps/shop=read")), readerWith("many", many...)}
	pathOf := func(i int) dsv.Path { return core.Path("apps/shop/prod", fmt.Sprint("SECRET", i)) }
	for i := range clients {
		crypt.Must(owner.Put(ctx, pathOf(i), dsv.SecretOf([]byte("value")), nil))
	}
	var pids []int
	for i := range c.Nodes() {
		pids = append(pids, c.Node(i).PID())
	}
	turn := func(reader *dsvclient.Client) (took, cpu float64) {
		began, used := time.Now(), usage.CPU(pids...)
		var running sync.WaitGroup
		for i := range clients {
			running.Go(func() {
				for range readsEach {
					if _, err := reader.Get(ctx, pathOf(i), nil); err != nil {
						b.Error(err)
						return
					}
				}
			})
		}
		running.Wait()
		return time.Since(began).Seconds(), (usage.CPU(pids...) - used).Seconds()
	}
	for _, reader := range readers {
		defer reader.Close()
		turn(reader)
	}
	ratios := map[string][]float64{}
	for round := 0; b.Loop(); round++ {
		var took, cpu [2]float64
		for _, i := range []int{round % 2, 1 - round%2} {
			took[i], cpu[i] = turn(readers[i])
		}
		ratios["rate"] = append(ratios["rate"], took[0]/took[1])
		ratios["rate-per-cpu"] = append(ratios["rate-per-cpu"], cpu[0]/cpu[1])
		ratios["cpu-µs/read"] = append(ratios["cpu-µs/read"], cpu[0]*1e6/(clients*readsEach))
	}
	for name, list := range ratios {
		slices.Sort(list)
		b.ReportMetric(list[len(list)/2], name)
	}
}

// BenchmarkDecision is one decision of one node, with 16 roles of 64 rules.
func BenchmarkDecision(b *testing.B) {
	caller := new(auth.Caller)
	for role := range auth.MaxRoles {
		caller.Rights = append(caller.Rights, auth.RoleOf(dsv.Role{Rules: benchRules(role)}).RuleSet())
	}
	path := core.Path("apps/shop/prod", "SECRET1")
	for b.Loop() {
		if caller.Allow(auth.Read, path.NS, path.Key) != nil {
			b.Fatal("denied")
		}
	}
}
