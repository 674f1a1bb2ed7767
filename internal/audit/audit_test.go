package audit_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/base/crypt"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/issuer"
	"github.com/dsvault/dsv/tests/kit/long"
)

// The parts share one cluster, and those that damage it come last.
func TestAuditLog(t *testing.T) {
	long.Slow(t)
	w := start(t, cluster.Options{Configure: behindProxies})
	t.Run("questions", w.queries)
	t.Run("addresses", w.addresses)
	t.Run("rights", w.rights)
	t.Run("batches", w.batches)
	t.Run("logins and secrecy", w.loginsAndSecrecy)
	t.Run("revoked tokens", w.revokedTokens)
	t.Run("random kills", w.randomKills)
	t.Run("tampering", w.tampering)
	t.Run("nodes that cannot record", w.cannotRecord)
}

func (w *world) queries(t *testing.T) {
	w.store(t, "shop", 5)
	ci := w.issue(t, "ci", "shop", "read")
	w.expect(t, 200, 0, ci, get("shop", 0))
	w.expect(t, 200, 1, ci, get("shop", 0))
	w.expect(t, 200, 2, ci, "GET /v1/shop/data/K1")
	w.expect(t, 200, 3, ci, `POST /v1/ns/shop/env {"text":"A=secret(K2)"}`)
	w.expect(t, 200, 0, ci, "HEAD /v1/ns/shop/secrets/K3")
	w.expect(t, 404, 0, ci, get("shop", 9))
	w.expect(t, 404, 0, ci, "GET /v1/shop/data/K8")
	w.expect(t, 403, 0, ci, "DELETE /v1/ns/shop/secrets/K0")
	w.expect(t, 401, 0, "wrong", get("shop", 0))
	w.expect(t, 200, 0, w.token, `POST /v1/shop/data/K1 {"data":{"a":"`+value+`"}}`)
	w.expect(t, 200, 0, w.token, fmt.Sprintf(`PUT /v1/ns/shop/secrets/K4 {"text":"%256s"}`, value))
	w.ctl(t, 0, "backup", "n2", "--out", t.TempDir(), "--cluster", w.Layout().CustodianCluster())

	has(t, w.ctl(t, 0, "audit", "readers", "shop:K0"), `^token:\w+ \(ci\) 1 2 20`, "!everyday", "no records are missing; the audit log goes back to 20")
	has(t, w.ctl(t, 0, "secret", "history", "shop:K0"), "READ BY", `\(ci\) 1 2 20`)
	has(t, w.ctl(t, 0, "audit", "exposed", "ci"), "shop:K0 1 current yes 2", "shop:K1 1 past maybe 1", "shop:K2 1 current yes", "!K3")
	has(t, w.ctl(t, 0, "audit", "exposed", ci, "--current"), "shop:K0", "!shop:K1")
	has(t, w.ctl(t, 0, "audit", "unused", "-n", "shop", "--for", "1ns"), "shop:K0 1 20", "shop:K3 1 -", "shop:K4 2 -", "!WARNING")
	has(t, w.ctl(t, 0, "audit", "list", "--limit", "200"), "!UNREPORTED", "!GET /v1/cluster",
		`\(ci\) read shop:K0 1 ok 1 127.0.0.1 n2`, `\(ci\) read shop:K1 1 ok 1 127.0.0.1 n3`, `metadata shop:K3 - ok`,
		`read shop:K9 - not_found`, `read shop:K8 - not_found`, `\(ci\) delete shop:K0 - denied 1 `, `- request - - unauthenticated`,
		`put shop:K1 2 ok`, `compare shop:K4 1 `, `update shop:K4 2 ok`, `list shop - ok`, `audit shop:K0 - ok`, `backup - - ok 1 127.0.0.1 n2`,
		`\(administrator\) admin .* create token \w+ \(ci\): read in /shop`, `node:n5 start`)
	has(t, w.ctl(t, 0, "audit", "list", "--caller", "ci", "--outcome", "failed", "--limit", "1"), "denied", "!not_found", "--after ")
	has(t, w.ctl(t, 0, "audit", "verify"), `^n1 \d+ \S+ n2, n3, n4, n5 ok$`)
	for _, e := range w.events(t, dsv.AuditFilter{Caller: "ci", Operation: dsv.AuditRead, Outcome: dsv.AuditOK}) {
		if len(e.Holders) < 3 || e.RequestID == "" {
			t.Errorf("%+v", e)
		}
	}

	w.expect(t, 204, 0, w.token, `POST /v1/ns/shop/secrets/K0/destroy {"all":true}`)
	w.expect(t, 204, 0, w.token, "DELETE /v1/shop/metadata/K2")
	w.expect(t, 201, 0, w.token, `POST /v1/ns/shop/secrets/K2 {"text":"another"}`)
	has(t, w.ctl(t, 0, "audit", "exposed", "ci"), "shop:K0 1 destroyed maybe", "shop:K2 - destroyed maybe")
}

func (w *world) rights(t *testing.T) {
	w.store(t, "team/app", 1)
	team, reader := w.issue(t, "team", "team", "audit"), w.issue(t, "reader", "", "read", "observe")
	for _, route := range []string{"events", "records"} {
		has(t, w.expect(t, 200, 0, team, "GET /v1/audit/"+route), "team/app", "!shop", "!admin", `"silent":\[\]`)
	}
	for _, route := range []string{"events?namespace=shop", "reads?namespace=shop&key=K0", "records?namespace=teams", "chains"} {
		w.expect(t, 403, 0, team, "GET /v1/audit/"+route)
		w.expect(t, 403, 0, reader, "GET /v1/audit/"+route)
	}
}

func (w *world) loginsAndSecrecy(t *testing.T) {
	w.store(t, "deployments", 1)
	idp := issuer.Start(t)
	role := dsv.Role{PolicyItem: dsv.PolicyItem{Name: "deploy"}, Rules: []dsv.Rule{{Prefix: "deployments", Verbs: []string{"read"}}}}
	must(t, w.PutAdminSetting(ctx, w.client, crypt.Must(auth.RoleSetting(role))))
	must(t, w.PutAdminSetting(ctx, w.client, crypt.Must(auth.IssuerSetting(
		dsv.Issuer{PolicyItem: dsv.PolicyItem{Name: "idp"}, Kind: "jwt", Issuer: idp.URL, Keys: string(idp.JWKS())}))))
	must(t, w.PutAdminSetting(ctx, w.client, crypt.Must(auth.BindingSetting(dsv.Binding{PolicyItem: dsv.PolicyItem{Name: "jobs"},
		Issuer: "idp", Role: "deploy", Audiences: []string{"audited"}, Claims: map[string][]string{"sub": {"job-7"}}, TTLSeconds: 600}))))

	good, bad := idp.Sign(issuer.Claims{"sub": "job-7", "aud": "audited"}), idp.Sign(issuer.Claims{"sub": "job-7", "aud": "x\n\x1b[2J"})
	var login struct{ Token string }
	must(t, json.Unmarshal([]byte(w.expect(t, 200, 0, "", `POST /v1/login {"jwt":"`+good+`"}`)), &login))
	w.expect(t, 400, 1, "", `POST /v1/auth/idp/login {"role":"jobs","jwt":"`+bad+`"}`)
	w.expect(t, 403, 0, "", `POST /v1/login {"issuer":"idp","binding":"`+good[:60]+`","jwt":"`+good+`"}`)
	w.expect(t, 200, 2, login.Token, get("deployments", 0), "X-Request-ID", w.token)
	w.expect(t, 404, 0, w.token, "GET /v1/ns/deployments/secrets/"+w.token)
	has(t, w.expect(t, 401, 0, good, get("deployments", 0)), "this is a JWT")
	w.call(0, w.token, "GET /v1/deployments/data/a%0Aforged%1B%5B2J")
	w.expect(t, 200, 0, w.token, "GET /v1/audit/events?caller=a%0Aforged%1B%5B2J")

	list := w.ctl(t, 0, "audit", "list")
	has(t, list, `login:\w+ \(job-7\) login - - ok .* idp/jobs`, `login - - login_refused .* n2 idp/jobs: \w*audience`,
		`\(job-7\) read deployments:K0 1 ok`, `set binding \w+ \(jobs\)`, "forged", "!^forged", "!UNREPORTED")
	has(t, w.ctl(t, 0, "audit", "exposed", "job-7"), "deployments:K0 1 current yes")

	w.expect(t, 204, 0, login.Token, "POST /v1/token/revoke")
	has(t, w.expect(t, 401, 0, login.Token, get("deployments", 0)), "the login was revoked")
	w.expect(t, 401, 0, withoutEndorsements(t, login.Token), "GET /v1/cluster")
	has(t, w.ctl(t, 0, "audit", "list", "--caller", "job-7"), `\(job-7\) request - - unauthenticated 1 .* GET /v1/ns/`, "!/v1/cluster")

	never := []string{"!" + value, "!\x1b", "!eyJ[\\w-]{20}"}
	for _, credential := range []string{w.token, login.Token, good, bad} {
		never = append(never, "!"+regexp.QuoteMeta(credential[len(credential)-20:]))
	}
	has(t, list+w.ctl(t, 0, "audit", "export")+w.ctl(t, 0, "audit", "export", "--format", "ocsf"), never...)
	for _, file := range crypt.Must(filepath.Glob(w.auditDir(0) + "/*")) {
		if content := string(crypt.Must(os.ReadFile(file))); strings.Contains(content, "deployments") || strings.Contains(content, "token:") {
			t.Errorf("%s has names in the clear", file)
		}
	}
}

func (w *world) tampering(t *testing.T) {
	w.store(t, "loot", 1)
	first := func(node int) string { return filepath.Join(w.auditDir(node), "000001.seg") }
	earlier := crypt.Must(os.ReadFile(first(2)))
	w.expect(t, 200, 4, w.token, get("loot", 0))
	w.expect(t, 404, 2, w.token, get("loot", 1))
	w.ctl(t, 0, "audit", "verify")

	// n5 loses its audit records, and the others their copies of them. None may run meanwhile, since it would send them again.
	for node := range 5 {
		must(t, w.Node(node).Kill())
	}
	must(t, os.RemoveAll(w.auditDir(4)))
	for node := range 5 {
		for _, file := range crypt.Must(filepath.Glob(w.auditDir(node) + "/copy.n5.*")) {
			must(t, os.Remove(file))
		}
	}
	for node := range 5 {
		must(t, w.Node(node).Start())
	}
	must(t, w.WaitAll(ctx))
	w.healthy(t)
	has(t, w.ctl(t, 6, "audit", "list", "loot:K0"), `\(everyday\) read loot:K0 1 ok 1 - n5 .*this one's records are gone`)
	has(t, w.ctl(t, 6, "audit", "readers", "loot:K0"), "!UNREPORTED", "WARNING: records of n5 are missing until")

	f := crypt.Must(os.OpenFile(first(1), os.O_WRONLY, 0))
	crypt.Must(f.WriteAt([]byte("changed"), 530))
	must(t, errors.Join(f.Close(), w.Node(2).Stop(), os.WriteFile(first(2), earlier, 0o600), w.Node(2).Start(), w.WaitReady(ctx, 2)))
	w.healthy(t)
	has(t, w.ctl(t, 6, "audit", "verify"), "^n1 .* ok$", "^n2 .* changed: record 1 in", "^n3 .* (lost|changed): ", "^n4 .* ok$", "^n5 .* ended: ")
}

func (w *world) cannotRecord(t *testing.T) {
	w.store(t, "busy", 3)
	for node := range 3 {
		must(t, errors.Join(os.Rename(w.auditDir(node), w.auditDir(node)+".away"), os.WriteFile(w.auditDir(node), nil, 0o600)))
		w.expect(t, 404, node, w.token, get("busy", 99)) // The next sync finds that the files are gone.
		eventually(t, func() error {
			if _, status := w.call(4, w.token, "GET /v1/cluster"); !strings.Contains(status, fmt.Sprintf("n%d cannot write", node+1)) {
				return errors.New(status)
			}
			return nil
		})
		if node == 2 {
			break
		}
		for gateway := range 5 {
			w.expect(t, 200, gateway, w.token, get("busy", node))
		}
		if events := w.events(t, dsv.AuditFilter{Namespace: "busy", Key: fmt.Sprint("K", node), Operation: dsv.AuditRead}); len(events) != 5 {
			t.Errorf("%d nodes cannot record: %+v", node+1, events)
		}
		has(t, w.ctl(t, 6, "status"), "n1(, n2)? cannot write (its|their) audit log", "operate/audit.md")
	}
	w.expect(t, 503, 0, w.token, get("busy", 2)) // No value is rebuilt without k audit records.
	w.expect(t, 200, 0, w.token, "HEAD /v1/ns/busy/secrets/K2")
	w.expect(t, 201, 0, w.token, `POST /v1/ns/busy/secrets/NEW {"text":"x"}`)
	w.ctl(t, 7, "status")

	for node := range 3 {
		must(t, os.Remove(w.auditDir(node)))
	}
	w.healthy(t)
	w.expect(t, 200, 0, w.token, get("busy", 2))
	has(t, w.ctl(t, 6, "audit", "list", "-n", "busy"), "WARNING: records of n1 are missing from .* until .*: it could not write its audit log")
}

func TestAuditRecordsOutliveARotationAndAPowerCut(t *testing.T) {
	long.Only(t)
	w := start(t, cluster.Options{})
	w.store(t, "shop", 3)
	w.expect(t, 200, 0, w.token, get("shop", 0))
	w.ctl(t, 0, "audit", "verify")
	w.ctl(t, 0, "keys", "rotate", "n1")
	w.healthy(t)

	must(t, errors.Join(w.PowerOff(), w.PowerOn(ctx)))
	keys := crypt.Must(filepath.Glob(w.Layout().CustodianKey("*")))
	eventually(t, func() error {
		err := errors.Join(w.Ctl(ctx, "unseal", keys[0]).Run(), w.Ctl(ctx, "unseal", keys[1]).Run())
		for node := range 5 {
			if status, _ := w.call(node, "", "GET /readyz"); status != 200 {
				return fmt.Errorf("node %d is sealed; unseal: %v", node+1, err)
			}
		}
		return nil
	})
	w.healthy(t)
	has(t, w.ctl(t, 0, "audit", "list", "--limit", "200"), "read shop:K0 1 ok 1 127.0.0.1 n1$", "admin .* n1 keys rotate",
		"node:n1 repair", "node:n1 stop", `custodian:\S+ unseal - - ok 1 - n3`)
	w.ctl(t, 0, "audit", "verify")
}
