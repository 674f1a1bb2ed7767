package sdk

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"

	"golang.org/x/sync/errgroup"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
)

// goDriverVariable makes the test program the driver of the Go client.
const goDriverVariable = "DSV_TEST_DRIVER"

const pageSize = 2

// kindNames has the names that the libraries give to the kinds which the scenarios expect.
var kindNames = map[dsv.Kind]string{
	dsv.KindInternal:        "internal",
	dsv.KindInvalid:         "invalid",
	dsv.KindUnauthenticated: "unauthenticated",
	dsv.KindDenied:          "denied",
	dsv.KindNotFound:        "not_found",
	dsv.KindConflict:        "conflict",
	dsv.KindPrecondition:    "precondition",
	dsv.KindTooMany:         "too_many",
	dsv.KindUnavailable:     "unavailable",
	dsv.KindUnknownOutcome:  "unknown_outcome",
}

type goDriver struct {
	client  *client.Client
	watched *dsv.Changes
}

func driveGoClient() error {
	c, err := client.FromEnv()
	if err != nil {
		return err
	}
	defer c.Close()
	d := goDriver{client: c}
	requests := json.NewDecoder(os.Stdin)
	for {
		var r request
		if err := requests.Decode(&r); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		a, err := d.call(context.Background(), r)
		if err != nil {
			a = answer{Error: kindNames[dsv.KindOf(err)], Detail: err.Error()}
		}
		if err != nil && a.Error == "" {
			return err
		}
		if err := json.NewEncoder(os.Stdout).Encode(a); err != nil {
			return err
		}
	}
}

func (d *goDriver) call(ctx context.Context, r request) (answer, error) {
	ns, err := dsv.ParseNamespace(dsv.EscapeSegment(r.NS))
	if err != nil {
		return answer{}, err
	}
	switch r.Op {
	case "list":
		return d.list(ctx, ns)
	case "tree":
		return d.tree(ctx, ns)
	case "erase":
		_, err := d.client.Erase(ctx, ns, nil)
		return answer{}, err
	case "child":
		child, err := d.client.CreateChild(ctx, dsv.ChildRequest{Namespace: ns})
		return answer{Value: string(child.Token.Reveal())}, err
	case "batch":
		return answer{}, d.batch(ctx, ns, r.Values)
	case "environment":
		return d.environment(ctx, ns)
	case "watch":
		return d.watch(ctx, ns)
	}
	key, err := dsv.ParseKey(dsv.EscapeKey(r.Key))
	if err != nil {
		return answer{}, err
	}
	return d.callOnSecret(ctx, r, dsv.Path{NS: ns, Key: key})
}

func (d *goDriver) callOnSecret(ctx context.Context, r request, p dsv.Path) (answer, error) {
	value := dsv.SecretOf([]byte(r.Value))
	options := &client.WriteOptions{IfVersion: r.IfVersion}
	version := func(w dsv.Written, err error) (answer, error) { return answer{Version: w.Version}, err }
	switch r.Op {
	case "create":
		return version(d.client.Create(ctx, p, value, options))
	case "update":
		return version(d.client.Update(ctx, p, value, options))
	case "put":
		return version(d.client.Put(ctx, p, value, options))
	case "delete":
		_, err := d.client.Delete(ctx, p, options)
		return answer{}, err
	case "get":
		found, err := d.client.Get(ctx, p, &dsv.ReadOptions{Version: r.Version})
		return answer{Value: string(found.Value.Reveal()), Version: found.Version}, err
	case "crowd":
		return answer{}, startCrowd(ctx, p, r.Count)
	}
	return answer{}, fmt.Errorf("there is no operation %s", r.Op)
}

func (d *goDriver) list(ctx context.Context, ns dsv.Namespace) (a answer, _ error) {
	options := dsv.ListOptions{Limit: pageSize}
	for {
		page, err := d.client.List(ctx, ns, &options)
		a.Keys = append(a.Keys, keysOf(page.Names)...)
		if options.After = page.Next; err != nil || page.Next == "" {
			return a, err
		}
	}
}

func (d *goDriver) tree(ctx context.Context, ns dsv.Namespace) (a answer, _ error) {
	options := dsv.TreeOptions{Below: ns.String()}
	options.Limit = pageSize
	for {
		page, err := d.client.ListTree(ctx, options)
		for _, name := range page.Names {
			a.Keys = append(a.Keys, dsv.Unescape(name.Namespace+":"+name.Key))
		}
		if options.After = page.Next; err != nil || page.Next == "" {
			return a, err
		}
	}
}

func keysOf(names []dsv.Name) (keys []string) {
	for _, name := range names {
		keys = append(keys, dsv.Unescape(name.Key))
	}
	return keys
}

func (d *goDriver) batch(ctx context.Context, ns dsv.Namespace, values map[string]string) error {
	var ops []dsv.Op
	for name, value := range values {
		key, err := dsv.ParseKey(dsv.EscapeKey(name))
		if err != nil {
			return err
		}
		ops = append(ops, dsv.Op{Kind: dsv.OpPut, Key: key, Value: dsv.SecretOf([]byte(value))})
	}
	_, err := d.client.Batch(ctx, ns, ops, nil)
	return err
}

func (d *goDriver) environment(ctx context.Context, ns dsv.Namespace) (answer, error) {
	env, err := d.client.Environment(ctx, ns, nil)
	values := map[string]string{}
	for _, found := range env.Secrets {
		values[dsv.Unescape(found.Key)] = string(found.Value.Reveal())
	}
	return answer{Values: values}, err
}

func (d *goDriver) watch(ctx context.Context, ns dsv.Namespace) (answer, error) {
	for {
		isFirst := d.watched == nil
		seen, err := d.client.Watch(ctx, ns, "", d.watched)
		if err != nil {
			return answer{}, err
		}
		d.watched = &seen
		if isFirst || len(seen.Changes) > 0 {
			return answer{Keys: keysOf(seen.Changes)}, nil
		}
	}
}

func startCrowd(ctx context.Context, p dsv.Path, count int) error {
	var crowd errgroup.Group
	for range count {
		crowd.Go(func() error {
			c, err := client.FromEnv()
			if err != nil {
				return err
			}
			defer c.Close()
			_, err = c.Get(ctx, p, nil)
			return err
		})
	}
	return crowd.Wait()
}
