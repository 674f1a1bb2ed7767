package sdk

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/dsvault/dsv"
)

func TestANodeIsKilled(t *testing.T) { loseFirstNode(t, nodes.Node(0).Kill, nodes.Node(0).Start) }

func TestANodeHangs(t *testing.T) { loseFirstNode(t, nodes.Node(0).Pause, nodes.Node(0).Resume) }

// loseFirstNode harms the node that all clients use, amid their writes and watches. No call fails,
// and neither does that of a client which starts afterwards.
func loseFirstNode(t *testing.T, harm, heal func() error) {
	const writes = 20
	var writers, watchers []*driver
	for _, l := range languages() {
		writer, watcher := l.start(t), l.start(t)
		watcher.ns = writer.ns + "/watched"
		writers = append(writers, writer)
		watchers = append(watchers, watcher)
	}
	for i, writer := range writers {
		writer.createAndRead("FIRST")
		watchers[i].call(request{Op: "watch"}, answer{})
	}
	for i, writer := range writers {
		watchers[i].send(request{Op: "watch"})
		for n := range writes {
			writer.send(request{Op: "create", Key: fmt.Sprint("K", n), Value: "v"})
		}
	}
	check(t, harm())
	defer func() {
		check(t, heal())
		check(t, nodes.WaitAll(t.Context()))
	}()
	for _, writer := range writers {
		writer.send(request{Op: "create", NS: "/watched", Key: "LAST", Value: "v"})
	}
	var latecomers []*driver
	for i, l := range languages() {
		for range writes + 1 {
			writers[i].expect(answer{Version: 1})
		}
		latecomer := l.start(t)
		latecomer.ns = writers[i].ns
		latecomer.send(request{Op: "get", Key: "K0"})
		latecomers = append(latecomers, latecomer)
	}
	for i, latecomer := range latecomers {
		latecomer.expect(answer{Value: "v", Version: 1})
		watchers[i].expect(answer{Keys: []string{"LAST"}})
	}
}

// faults are the ways in which a write can fail, each with the error that remains if all tries do.
var faults = []struct {
	name   string
	meddle meddler
	kind   string
}{
	{"503", refusing(dsv.KindUnavailable, dsv.CodeNotReady), "unavailable"},
	{"429", refusing(dsv.KindTooMany, dsv.CodeTooMany), "too_many"},
	{"504", afterEffect(refusing(dsv.KindUnknownOutcome, dsv.CodeOutcomeUnknown)), "unknown_outcome"},
	{"502 of a proxy", afterEffect(bareStatus(http.StatusBadGateway)), "unknown_outcome"},
	{"lost answer", afterEffect(hangUp), "unknown_outcome"},
}

func TestAWriteOutlastsAFaultAndTakesEffectOnce(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var next atomic.Pointer[meddler]
		proxy := startProxy(t, func(w http.ResponseWriter, r *http.Request, node http.Handler) {
			if meddle := next.Swap(nil); meddle != nil {
				(*meddle)(w, r, node)
				return
			}
			node.ServeHTTP(w, r)
		})
		d := l.start(t, addresses(proxy))
		for _, fault := range faults {
			next.Store(&fault.meddle)
			d.createAndRead(fault.name)
		}
	})
}

func TestTheErrorSaysWhetherAWriteMayHaveTakenEffect(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var drivers []*driver
		for _, fault := range faults {
			d := l.start(t, addresses(startProxy(t, fault.meddle)))
			d.send(request{Op: "create", Key: "K", Value: "v"})
			drivers = append(drivers, d)
		}
		for i, d := range drivers {
			d.expect(answer{Error: faults[i].kind})
		}
	})
}

func TestACallPassesNodesThatRefuseIt(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		var urls []string
		for _, fault := range faults {
			urls = append(urls, startProxy(t, fault.meddle))
		}
		l.start(t, addresses(append(urls, nodes.Endpoint(1))...)).createAndRead("K")
	})
}

func TestTheAnswerOfAnotherServerIsNoMissingSecret(t *testing.T) {
	inEachLanguage(t, func(t *testing.T, l language) {
		d := l.start(t, addresses(startProxy(t, bareStatus(http.StatusNotFound))))
		d.call(request{Op: "get", Key: "K"}, answer{Error: "internal"})
	})
}
