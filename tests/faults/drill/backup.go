package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/keys/custodian"
	"github.com/dsvault/dsv/internal/recovery"
	"github.com/dsvault/dsv/tests/kit/cluster"
	"github.com/dsvault/dsv/tests/kit/ledger"
)

var (
	secrets = flag.Int("secrets", enough, "how many secrets the drills backup and refill bring back")
	bucket  = flag.String("s3", "", "s3://BUCKET/PREFIX, where the drill backup keeps the backups of n3")
)

// longer is how much more time it gets for more secrets.
func longer() time.Duration { return time.Duration(*secrets-enough) * 10 * time.Millisecond }

// backup: the site burns down. What is left lay elsewhere: the backups of three nodes, two custodians'
// keys, and one of the operator's.
func (d *drill) backup() {
	backups := make([]string, 3)
	var began time.Time
	safe := func(name string) string { return filepath.Join(d.dir, "safe", name) }
	d.Step("nine processes are up", d.start)
	backUp := func(ctx context.Context) error {
		for i, place := range []string{safe("site-a"), safe("site-b"), cmp.Or(*bucket, safe("site-c"))} {
			if place != *bucket {
				if err := os.MkdirAll(place, 0o700); err != nil {
					return err
				}
			}
			var said bytes.Buffer
			cmd := d.c.Ctl(ctx, "backup", string(d.c.NodeID(i)), "--incremental", "--out", place, "--cluster", d.c.Layout().CustodianCluster())
			cmd.Stderr = &said
			out, err := cmd.Output()
			if err != nil {
				return fmt.Errorf("dsvctl backup: %w: %s%s", err, out, &said)
			}
			backups[i] = string(bytes.TrimSpace(out))
			// Programs go on writing, so the backups differ.
			write := d.c.Ctl(ctx, "secret", "put", "-n", "between", "K"+rand.Text(), "@"+d.c.Layout().CACert())
			if out, err := write.CombinedOutput(); err != nil {
				return fmt.Errorf("dsvctl secret put: %w: %s", err, out)
			}
			if out, err := d.c.Ctl(ctx, "backup", "verify", backups[i], "--cluster", d.c.Layout().CustodianCluster()).CombinedOutput(); err != nil {
				return fmt.Errorf("dsvctl backup verify: %w: %s", err, out)
			}
		}
		info, err := os.Stat(backups[0])
		if err == nil {
			d.Note("%s has %d bytes", info.Name(), info.Size())
		}
		return err
	}
	d.Step("secrets are stored", d.store(enough))
	if *secrets > enough {
		d.Step("the rest is stored in batches", d.batches)
	}
	d.Step("all nodes are healthy", d.healthy)
	d.Step("reads fill a segment of the audit log", d.fillAuditSegment)
	d.Step("dsvctl backup n1, n2 and n3, each to another place", backUp)
	d.Step("more secrets are stored", d.store(*secrets/100))
	d.Step("all nodes are healthy", d.healthy)
	d.Step("the next backups are incremental", backUp)
	d.Step("everything burns down, Kafka too", func(context.Context) error {
		l := d.c.Layout()
		for from, name := range map[string]string{l.CustodianKey("person-1"): "person-1.key", l.CustodianKey("person-3"): "person-3.key", l.OperatorKey(2): "operator.key",
			l.Token(): "token", l.AdminToken(): "admin.token"} {
			if err := os.Rename(from, safe(name)); err != nil {
				return err
			}
		}
		return errors.Join(d.c.Close(), os.RemoveAll(d.options.Dir))
	})
	d.Step("dsvctl restore, and new machines start", func(ctx context.Context) error {
		key, err := custodian.ReadKey(safe("person-1.key"))
		if err != nil {
			return err
		}
		d.options.Restore, d.options.Init, began = backups, append(d.options.Init, "--fingerprint", key.Cluster.ID), time.Now()
		return d.start(ctx)
	})
	for _, name := range []string{"person-1.key", "person-3.key"} {
		d.Step("dsvctl unseal "+name, func(ctx context.Context) error {
			return cluster.Retry(ctx, 30*time.Second, func() error {
				table, err := d.c.Ctl(ctx, d.c.PrintedArgs("unseal", "KEY_FILE", safe(name))...).Output()
				d.Note("\n%s", bytes.TrimSpace(table))
				if err != nil || len(regexp.MustCompile(`(?m)^n[123] .*( given |has its root key)`).FindAll(table, -1)) < 3 {
					return fmt.Errorf("dsvctl unseal: %w: %s", err, table)
				}
				return nil
			})
		})
	}
	d.Step("the machine of n5 fails", func(context.Context) error { return d.c.Node(4).Kill() })
	rebuild := func(ctx context.Context, keep string) ([]byte, error) {
		for {
			args := d.c.PrintedArgs("log rebuild", "OPERATOR_KEY", safe("operator.key"))
			out, err := d.c.Ctl(ctx, append(args, "--yes", "--keep-token", keep)...).CombinedOutput()
			if err == nil || !bytes.Contains(out, []byte(recovery.ErrStoreNotOpen.Error())) { // else a node still reads its backup
				return out, err
			}
		}
	}
	if *secrets == enough { // else the time is what counts
		d.Step("a mistyped id of a token is refused", func(ctx context.Context) error {
			if out, err := rebuild(ctx, "mistyped"); err == nil || !bytes.Contains(out, []byte("not the id of a token")) || !bytes.Contains(out, []byte(`may "admin"`)) {
				return fmt.Errorf("dsvctl log rebuild: %v: %s", err, out)
			}
			if _, err := os.Stat(filepath.Join(d.c.Layout().Dir, "log.number")); err == nil {
				return errors.New("the refusal has used up the topics of a log")
			}
			return nil
		})
	}
	d.Step("dsvctl log rebuild", func(ctx context.Context) error {
		text, err := os.ReadFile(safe("token"))
		kept, err2 := auth.ParseToken(bytes.TrimSpace(text))
		if err := cmp.Or(err, err2); err != nil {
			return err
		}
		out, err := rebuild(ctx, kept.ID)
		d.Note("\n%s", bytes.TrimSpace(out))
		if err != nil {
			return fmt.Errorf("dsvctl log rebuild: %w: %s", err, out)
		}
		if _, err := os.Stat(filepath.Join(d.c.Layout().Dir, "restored")); err == nil {
			return errors.New("the directory still says that a restore is under way")
		}
		return d.connect()
	})
	d.Step("the secrets are back", func(ctx context.Context) error {
		left := enough
		for p := range d.ledger.Values() { // in no order
			if err := cluster.Retry(ctx, time.Minute, func() error { _, err := d.clients[0].Get(ctx, p, nil); return err }); err != nil {
				return err
			}
			if left--; left == 0 {
				break
			}
		}
		d.Note("%d of %d are read, %v after dsvctl restore began", enough, d.acknowledged(), time.Since(began).Round(time.Second))
		return nil
	})
	d.Step("the old token that was named works, and the other one does not", func(ctx context.Context) error {
		if out, err := d.c.Ctl(ctx, "token", "list", "--token-file", safe("token")).CombinedOutput(); err != nil {
			return fmt.Errorf("dsvctl token list: %w: %s", err, out)
		}
		args := []string{"backup", "n1", "--out", safe("site-a"), "--cluster", d.c.Layout().CustodianCluster()}
		if d.c.Ctl(ctx, append(args, "--admin-token-file", safe("admin.token"))...).Run() == nil {
			return errors.New("the old administrator gets a backup")
		}
		return d.c.Ctl(ctx, args...).Run()
	})
	d.Step("secrets are stored again", d.store(100))
	if *secrets == enough { // else once is enough, in the end
		d.Step("every secret is read", d.readAll)
	}
	d.Step("n5 comes later", func(context.Context) error { return d.c.Node(4).Start() })
	d.Step("all nodes are healthy", d.healthy)
	d.Step("the audit log is back", d.auditLogIsBack)
	d.Step("the power goes, and the people have their new keys", func(ctx context.Context) error { return errors.Join(d.c.PowerOff(), d.sealed(ctx)) })
	d.unseal()
}

// audited is how many secrets fillAuditSegment reads. Their names are so long that their records exceed a segment.
const audited = 8 * dsv.MaxBatchOps

// fillAuditSegment is a step: n1 has a closed segment, which its backups store apart.
func (d *drill) fillAuditSegment(ctx context.Context) error {
	ns, _ := dsv.ParseNamespace("audited")
	for range audited / dsv.MaxBatchOps {
		ops := make([]dsv.Op, dsv.MaxBatchOps)
		for i := range ops {
			key, err := dsv.ParseKey(strings.Repeat("K", 100) + rand.Text())
			if err != nil {
				return err
			}
			ops[i] = dsv.Op{Kind: dsv.OpCreate, Key: key, Value: dsv.SecretOf([]byte("value"))}
		}
		if _, err := d.clients[0].Batch(ctx, ns, ops, nil); err != nil {
			return err
		}
		for _, op := range ops {
			if _, err := d.clients[0].Get(ctx, dsv.Path{NS: ns, Key: op.Key}, nil); err != nil {
				return err
			}
		}
	}
	return nil
}

// auditLogIsBack is a step: the restored cluster knows the reads of fillAuditSegment, and their records verify.
func (d *drill) auditLogIsBack(ctx context.Context) error {
	if stored, _ := filepath.Glob(filepath.Join(d.dir, "safe", "site-a", "audit-*", "*")); len(stored) == 0 {
		return errors.New("the backups of n1 have no closed segment")
	}
	found, err := d.clients[0].AuditReads(ctx, dsv.AuditFilter{Namespace: "audited"}, dsv.AuditBySecret)
	if err != nil || len(found.Reads) != audited {
		return fmt.Errorf("it knows reads of %d secrets: %v", len(found.Reads), err)
	}
	out, err := d.c.Ctl(ctx, "audit", "verify").CombinedOutput()
	d.Note("\n%s", bytes.TrimSpace(out))
	return err
}

// batches is a step: there are as many secrets as -secrets says.
func (d *drill) batches(ctx context.Context) error {
	for i := 0; d.acknowledged() < *secrets; i++ {
		var p dsv.Path
		var err error
		ops := make([]dsv.Op, dsv.MaxBatchOps)
		for j := range ops {
			if p, err = dsv.ParsePath(fmt.Sprintf("drill/%c", 'a'+i%26), rand.Text()); err != nil {
				return err
			}
			value := rand.Text()
			ops[j] = dsv.Op{Kind: dsv.OpCreate, Key: p.Key, Value: dsv.SecretOf([]byte(value))}
			d.ledger.Add(ledger.Write{Path: p, Value: value, Result: ledger.Acknowledged, Version: 1}) // or the drill ends
		}
		// When five nodes merge large tables at once on two cores, an answer can come too late.
		once := &client.WriteOptions{IdempotencyKey: rand.Text()}
		for try := range 5 {
			if _, err = d.clients[(i+try)%len(d.clients)].Batch(ctx, p.NS, ops, once); dsv.KindOf(err) != dsv.KindUnknownOutcome && dsv.KindOf(err) != dsv.KindUnavailable {
				break
			}
			fmt.Println("        again:", err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
