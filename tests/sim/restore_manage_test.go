package sim

import (
	"io"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/rebuild"
	"github.com/dsvault/dsv/internal/operator/setup"
)

// The prefix admin's records go into the log as from a gateway that checks nothing.
func TestAPrefixAdminKeepsItsBoundsThroughARestore(t *testing.T) {
	withPartitions(t, 1, func(w *world) {
		lead := auth.NewToken()
		send := func(sign func(scope string, s *auth.Setting), s *auth.Setting) {
			rep := w.nodes[0].replica()
			sign(auth.SigningScope(s, rep.Partitions.Config().Scope()), s)
			body, err := meta.Encode(&metapb.Record{Body: &metapb.Record_Setting{Setting: s}})
			w.must(err)
			w.must(rep.Log.Append(commitlog.Control, body, nil))
		}
		role := func(name string) *auth.Setting {
			s, err := auth.RoleSetting(dsv.Role{PolicyItem: auth.Item{Name: name}, Rules: []dsv.Rule{{Prefix: "shop", Verbs: []string{"read"}}}})
			w.must(err)
			return s
		}
		operator, err := setup.OperatorKey(w.lay.OperatorKey(1))
		w.must(err)
		appoint, err := auth.Issue(lead, auth.TokenRequest{Name: "lead", Prefixes: []string{"shop"}, Verbs: auth.Manage.Names()})
		w.must(err)
		send(func(scope string, s *auth.Setting) { auth.SignAs(auth.Operator, operator, scope, s) }, appoint)
		ofCluster := role("cluster")
		w.administer(ofCluster)

		try := func(name string, roles int) {
			outside := auth.NewToken()
			grant, err := auth.Issue(outside, auth.TokenRequest{Name: "outside", Prefixes: []string{"bank"}, Verbs: []string{"read"}})
			w.must(err)
			for _, s := range []*auth.Setting{grant, auth.Deletion(auth.RoleType, ofCluster.Id), role(name), role("shop:" + name)} {
				send(lead.Sign, s)
			}
			time.Sleep(15 * time.Second)
			for _, s := range w.nodes {
				set := s.replica().Partitions.Tokens()
				if all := set.Policy().Roles(); set.Has(outside.ID) || len(all) != roles || all[0].Name != "cluster" {
					w.t.Errorf("%s, %s: the roles are %v, and the token outside counts: %v", name, s.id, all, set.Has(outside.ID))
				}
			}
		}
		try("before", 2)
		w.restore(w.backUpAll(), func(*slot) {})
		w.must(w.rebuildLog(io.Discard, rebuild.Options{Keep: []string{lead.ID}}))
		w.restartFor(30 * time.Second)
		try("after", 3)
	})
}
