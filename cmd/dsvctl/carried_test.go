package main

import (
	"context"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/client"
	"github.com/dsvault/dsv/internal/protocol/carried"
	"github.com/dsvault/dsv/tests/kit/long"
)

// sampleProperties has a value for each property of a version, by the name of its field.
type sampleProperties map[string]any

// newSampleProperties takes each field that a write gives and a history shows for a property. It does not ask package
// carried, so it also finds a field that was forgotten there.
func newSampleProperties(t *testing.T) sampleProperties {
	sample := sampleProperties{}
	for i, field := range reflect.VisibleFields(reflect.TypeFor[dsv.Op]()) {
		_, isShown := reflect.TypeFor[dsv.Version]().FieldByName(field.Name)
		switch {
		case !isShown, field.Name == "Version":
		case field.Type == reflect.TypeFor[bool]():
			sample[field.Name] = true
		case field.Type == reflect.TypeFor[dsv.Time](): // The times differ, so that two swapped fields show.
			sample[field.Name] = dsv.TimeOf(time.Now().AddDate(1, 0, -i).UnixMicro())
		default:
			t.Fatalf("the property %s needs a sample of the type %v here", field.Name, field.Type)
		}
	}
	if fields := reflect.TypeFor[carried.Properties]().NumField(); fields != len(sample) {
		t.Fatalf("carried.Properties has %d fields, and a version has the properties %v", fields, sample)
	}
	return sample
}

// op returns a write with these properties.
func (s sampleProperties) op(key dsv.Key) dsv.Op {
	op := dsv.Op{Kind: dsv.OpPut, Key: key, Value: dsv.SecretOf([]byte(`{"user":"app"}`))}
	for name, value := range s {
		reflect.ValueOf(&op).Elem().FieldByName(name).Set(reflect.ValueOf(value))
	}
	return op
}

// put writes a version with the properties: put-sample NAMESPACE KEY
func (s sampleProperties) put(ts *testscript.TestScript, _ bool, args []string) {
	c, p := scriptSecret(ts, args)
	_, err := c.Batch(context.Background(), p.NS, []dsv.Op{s.op(p.Key)}, nil)
	ts.Check(err)
}

// has requires that the current version has all the properties, or with ! none: has-sample NAMESPACE KEY
func (s sampleProperties) has(ts *testscript.TestScript, neg bool, args []string) {
	c, p := scriptSecret(ts, args)
	found, err := c.Get(context.Background(), p, nil)
	ts.Check(err)
	head, err := c.Head(context.Background(), p, nil)
	ts.Check(err)
	for call, answer := range map[string]dsv.Found{"Get": found, "Head": head} {
		for name, want := range s {
			got := reflect.ValueOf(answer).FieldByName(name).Interface()
			if reflect.DeepEqual(got, want) == neg {
				ts.Fatalf("%s of %s gives %s = %v, and the sample has %v", call, p, name, got, want)
			}
		}
	}
}

// putCompromised imports a version that is marked as compromised: put-stolen NAMESPACE KEY
func putCompromised(ts *testscript.TestScript, _ bool, args []string) {
	c, p := scriptSecret(ts, args)
	in := &dsv.ImportedVersion{Version: 1, Last: true, Exposure: dsv.ExposureRead, Intervals: []dsv.Interval{{From: dsv.TimeOf(1)}}}
	_, err := c.Import(context.Background(), p, dsv.Op{Import: in, Value: dsv.SecretOf([]byte("known"))}, nil)
	ts.Check(err)
}

// scriptSecret returns a client of a script's cluster, and the secret that the arguments NAMESPACE KEY name.
func scriptSecret(ts *testscript.TestScript, args []string) (*client.Client, dsv.Path) {
	p, err := dsv.ParsePath(args[0], args[1])
	ts.Check(err)
	c, err := client.New(client.Config{
		Endpoints: strings.Split(ts.Getenv("DSV_ADDR"), ","),
		CAFile:    ts.Getenv("DSV_CA"),
		TokenFile: ts.Getenv("DSV_TOKEN_FILE"),
	})
	ts.Check(err)
	ts.Defer(c.Close)
	return c, p
}

func TestEveryPropertySurvivesEveryTransfer(t *testing.T) {
	long.Slow(t)
	sample := newSampleProperties(t)
	_, params := scriptCluster(t)
	params.Dir = "testdata/carried"
	params.Cmds["put-sample"] = sample.put
	params.Cmds["has-sample"] = sample.has
	params.Cmds["put-stolen"] = putCompromised
	testscript.Run(t, params)
}

// A move purges its source once the comparison finds no difference.
func TestEveryPropertyIsCompared(t *testing.T) {
	for name, value := range newSampleProperties(t) {
		one := carried.OfOp(sampleProperties{name: value}.op(dsv.Key{}))
		if one.Difference(carried.Properties{}) == "" {
			t.Errorf("the loss of %s makes no difference", name)
		}
	}
}
