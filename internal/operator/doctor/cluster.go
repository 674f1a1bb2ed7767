package doctor

import (
	"context"
	"encoding/json"
	"errors"
	"sync"
	"time"

	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/operator/machine"
)

// Cluster checks the workstation, whose view of the cluster is operator, and has each host check itself.
func Cluster(ctx context.Context, operator config.Config, ssh machine.SSH, hosts []string) []Report {
	reports := make([]Report, 1+len(hosts))
	var wg sync.WaitGroup
	wg.Go(func() { reports[0] = examine(ctx, "workstation", workstationProbes(operator)) })
	lists.Parallel(hosts, func(i int, host string) { reports[1+i] = remote(ctx, ssh, host) })
	wg.Wait()
	return reports
}

func workstationProbes(cfg config.Config) []probe {
	id, err := identity.Load(cfg.Identity)
	if err != nil {
		return []probe{known(Files.fail("%v", err).advise("dsvctl certs renew makes new certificates."))}
	}
	// The nodes report those among them that are off.
	apis := lists.Map(cfg.Members, func(m config.Member) target {
		return target{name: "node " + string(m.ID), address: m.API, mayBeOff: true}
	})
	return []probe{
		known(checkExpiry(cfg.Identity.CA), checkExpiry(cfg.Identity.Cert)),
		func(ctx context.Context) []Result { return checkTargets(ctx, apis) },
		func(ctx context.Context) []Result { return checkKafka(ctx, cfg, id) },
		checkTimeSync,
	}
}

// remote returns the report of another machine, and compares its clock on the way.
func remote(ctx context.Context, ssh machine.SSH, host string) Report {
	return reportOf(host, func() ([]byte, error) { return ssh.Dsvctl(ctx, host, nil, "doctor", "-o", "json") })
}

// reportOf reads the report that the doctor of a host prints.
func reportOf(host string, run func() ([]byte, error)) Report {
	sent := time.Now()
	out, err := run()
	received := time.Now()
	var reports []Report
	if json.Unmarshal(out, &reports) != nil || len(reports) != 1 {
		if err == nil {
			err = errors.New("it printed no report, or the login prints text of its own")
		}
		result := SSH.fail("dsvctl doctor did not run there: %s", remoteMessage(err))
		return Report{Machine: host, Began: sent, Ended: received, Results: []Result{result}}
	}
	report := reports[0]
	report.Machine = host
	report.Results = append(report.Results, evaluateSkew(leastSkew(sent, report.Began, report.Ended, received), "the workstation"))
	return report
}

// remoteMessage unwraps an error that dsvctl has printed as JSON.
func remoteMessage(err error) string {
	var printed struct{ Error string }
	if json.Unmarshal([]byte(err.Error()), &printed) == nil && printed.Error != "" {
		return printed.Error
	}
	return err.Error()
}
