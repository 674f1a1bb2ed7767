package e2e

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/url"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/protocol/e2e"
)

var errNotPinned = errors.New("it has no cluster configuration with this fingerprint")

// configDiscovery finds the active CONFIG. Its user holds session.refreshing.
type configDiscovery struct {
	s        *session
	reported map[string]meta.Config // by fingerprint; each descends from the pinned one
	votes    map[*link]string       // the fingerprint that each key has reported
}

// run queries the endpoints, and then the pinned members unless k of them have already confirmed a CONFIG.
func (v *configDiscovery) run(ctx context.Context) (meta.Config, error) {
	s := v.s
	configRequest := message{target: e2e.PathConfig}
	endpoints := lists.Map(s.cfg.Endpoints, endpointAt)
	got := s.gather(ctx, round{
		members: endpoints,
		initial: len(endpoints),
		send: func(_ int, to member) *reply {
			e := &endpoint{s: s, address: to.address}
			r := s.sendVia(ctx, e, to, configRequest)
			r.from.link = e.link
			return r
		},
		done:       v.addReply,
		startGrace: func(replies) bool { return s.pinned != nil },
		grace:      extraWait,
	})
	if s.pinned == nil {
		return meta.Config{}, noPinnedConfig(endpoints, got)
	}
	members := s.pinned.ranked(s.pinned.Members)
	if v.active().Epoch == 0 {
		send := func(_ int, to member) *reply { return s.send(ctx, to, configRequest) }
		got = s.gather(ctx, round{members: members, initial: s.pinned.Q.K, send: send, done: v.addReply})
	}
	conf := v.active()
	if conf.Epoch == 0 {
		return conf, v.unconfirmed(members, got)
	}
	for _, m := range members {
		if v.votes[m.link] == "" { // The others have a connection already.
			m.markSuspect()
		}
	}
	return conf, nil
}

func endpointAt(text string) member {
	u := url.URL{Host: strings.TrimPrefix(text, "https://")}
	return member{address: net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))}
}

// addReply counts the newest reply as a vote, and reports whether the active CONFIG is known.
func (v *configDiscovery) addReply(got replies) bool {
	r := got[len(got)-1]
	var reported e2e.Cluster
	if !r.decode(&reported) {
		return false
	}
	fingerprint, err := v.readChain(reported.Configs)
	if err != nil {
		r.failure = err
		return false
	}
	v.votes[r.from.link] = fingerprint
	for _, c := range []*cluster{v.s.pinned, v.s.clusterOf(v.reported[fingerprint])} {
		for name, l := range c.links {
			address := reported.Addresses[name]
			if u, err := url.Parse("//" + address); err == nil && u.Host == address && u.Port() != "" {
				l.addAddressHint(address)
			}
			if slices.ContainsFunc(v.s.cfg.Endpoints, func(e string) bool { return endpointAt(e).address == address }) {
				v.s.balancers.claim(address, l.key)
			}
		}
	}
	return v.active().Epoch != 0
}

// readChain verifies a chain of CONFIGs that includes the pinned one, and returns the fingerprint of the last.
func (v *configDiscovery) readChain(chain [][]byte) (string, error) {
	configs := make([]*metapb.Config, len(chain))
	for i, b := range chain {
		configs[i] = new(metapb.Config)
		if proto.Unmarshal(b, configs[i]) != nil {
			return "", errMalformed
		}
	}
	fingerprints := meta.Fingerprints(configs)
	pin := slices.Index(fingerprints, v.s.cfg.Fingerprint)
	if pin < 0 {
		return "", errNotPinned
	}
	for _, i := range []int{pin, len(chain) - 1} {
		if _, known := v.reported[fingerprints[i]]; known {
			continue
		}
		conf, err := meta.ReadChainAsClient(chain[:i+1], fingerprints[0])
		if err != nil {
			return "", err
		}
		v.reported[fingerprints[i]] = conf
	}
	if v.s.pinned == nil {
		v.s.pinned = v.s.clusterOf(v.reported[fingerprints[pin]])
	}
	return fingerprints[len(chain)-1], nil
}

// active returns the CONFIG that k pinned members have reported, or the zero one.
func (v *configDiscovery) active() meta.Config {
	pinned := v.s.pinned
	counts := map[string]int{}
	for _, m := range pinned.ranked(pinned.Members) {
		vote := v.votes[m.link]
		counts[vote]++
		if vote != "" && counts[vote] == pinned.Q.K {
			return v.reported[vote]
		}
	}
	return meta.Config{}
}

func noPinnedConfig(endpoints []member, got replies) error {
	others := lists.FilterMap(got, func(r *reply) (string, bool) { return r.from.address, r.failure == errNotPinned })
	if len(others) == 0 {
		return tooFew(endpoints, got, 1)
	}
	slices.Sort(others)
	return wrongFingerprint("the cluster at " + strings.Join(others, ", ") + " has never had this fingerprint: it is mistyped, or of another cluster")
}

// unconfirmed returns why fewer than k pinned members have reported the same CONFIG.
func (v *configDiscovery) unconfirmed(members []member, got replies) error {
	k := v.s.pinned.Q.K
	gone := lists.FilterMap(members, func(m member) (string, bool) { return m.String(), v.seemsGone(m, got) })
	slices.Sort(gone)
	if len(members)-len(gone) < k {
		return wrongFingerprint("the fingerprint is too old: the nodes " + strings.Join(gone, ", ") + " have since left the cluster or changed their keys")
	}
	if lists.Count(got, (*reply).succeeded) >= k {
		return dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, "the nodes report different cluster configurations: try again, or run dsvctl status")
	}
	e := tooFew(members, got, k)
	if len(gone) > 0 {
		e.Detail += ". A newer fingerprint would not need " + strings.Join(gone, ", ")
	}
	return e
}

// seemsGone reports whether a pinned member has not answered, and a later CONFIG lacks its key. The result only selects
// the error, since no such CONFIG is confirmed.
func (v *configDiscovery) seemsGone(m member, got replies) bool {
	if v.votes[m.link] != "" {
		return false
	}
	for _, conf := range v.reported {
		if string(conf.KeyOf(m.name)) != m.link.key {
			return true
		}
	}
	return slices.ContainsFunc(got, func(r *reply) bool { return r.from == m && r.failure == errNotPinned })
}
