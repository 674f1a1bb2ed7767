package doctor

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/config"
	"github.com/dsvault/dsv/internal/keys/identity"
	"github.com/dsvault/dsv/internal/protocol/health"
)

// kafkaTime bounds each question to the brokers.
const kafkaTime = 10 * time.Second

// checkKafka logs in as the owner of cfg and id does, and checks the newest topics. It reads and writes no record.
func checkKafka(ctx context.Context, cfg config.Config, id *identity.Identity) []Result {
	brokers := lists.Map(cfg.Log.Brokers, func(address string) target { return target{name: brokerPrefix + address, address: address} })
	unreached := slices.DeleteFunc(checkTargets(ctx, brokers), func(r Result) bool { return r.State == OK })
	if len(unreached) == len(brokers) {
		return unreached
	}
	log, err := openLog(ctx, cfg, id)
	if err != nil {
		return append(unreached, explainKafka(err))
	}
	defer log.Close()
	return append(unreached, checkLog(ctx, log)...)
}

func openLog(ctx context.Context, cfg config.Config, id *identity.Identity) (*commitlog.Log, error) {
	client, _, err := cfg.LogClient(id)
	if err != nil {
		return nil, err
	}
	client.Key = identity.NewKey() // No record is opened, so any key will do.
	client.Incarnation = dsv.NewIncarnation()
	ctx, cancel := context.WithTimeout(ctx, kafkaTime)
	defer cancel()

	// Open explains a failure better, so half of the time is left to it.
	listing, cancelListing := context.WithTimeout(ctx, kafkaTime/2)
	defer cancelListing()
	if newer, _ := commitlog.Generations(listing, client); len(newer) > 0 {
		client.Generation = newer[0]
	}
	log, err := commitlog.Open(ctx, client)
	if _, wrong := errors.AsType[*commitlog.SettingsError](err); wrong && cfg.PartitionsUnset {
		client.Partitions = 1 // The cluster may have fewer than the default, which only its records tell.
		return commitlog.Open(ctx, client)
	}
	return log, err
}

func explainKafka(err error) Result {
	result := Kafka.fail("%s", strings.TrimPrefix(err.Error(), "commitlog: "))
	wrong, ok := errors.AsType[*commitlog.SettingsError](err)
	switch {
	case ok && wrong.Missing() != "":
		return Kafka.fail("the topic %s is missing", wrong.Missing()).
			advise("For a new cluster, run dsvctl init without --offline. Otherwise see docs/runbooks/log-lost.md")
	case ok:
		return result.as(health.TopicsChanged)
	case errors.Is(err, commitlog.ErrUnfit):
		return result.advise("Move the log to another Kafka with dsvctl log move")
	case errors.Is(err, commitlog.ErrRefused):
		return result.advise("Check the login and its ACLs: see docs/install/kafka.md")
	}
	return result.advise("Check log.tls, log.kafka and the brokers' advertised.listeners: see docs/install/kafka.md")
}

func checkLog(ctx context.Context, log *commitlog.Log) []Result {
	const advice = "Check the brokers and their advertised.listeners: see docs/runbooks/kafka-down.md"
	ctx, cancel := context.WithTimeout(ctx, kafkaTime)
	defer cancel()
	if _, err := log.Spans(ctx, log.Partitions()...); err != nil {
		return []Result{Kafka.fail("the leaders of some partitions do not answer: %v", err).advise(advice)}
	}
	if err := log.Inspect(ctx); err != nil {
		return []Result{explainKafka(err)}
	}
	results := []Result{Kafka.ok("login, ACLs and topic settings are right, and all %d partitions answer", len(log.Partitions()))}
	for _, reliance := range log.Reliances() {
		results = append(results, Kafka.ok("%s", reliance))
	}
	if err := log.TrimProblem(); err != nil {
		results = append(results, Kafka.warn("%s", strings.TrimPrefix(err.Error(), "commitlog: ")).advise("See docs/install/managed-kafka.md"))
	}
	if behind := log.OutOfSync(); len(behind) > 0 {
		results = append(results, Kafka.warn("the brokers %v are not in sync", behind).as(health.BrokersOutOfSync))
	}
	return results
}
