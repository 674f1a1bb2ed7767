package request

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// opWith returns an operation in which only the i-th field is set.
func opWith(t *testing.T, i int) (op dsv.Op) {
	switch field := reflect.ValueOf(&op).Elem().Field(i); {
	case field.Type() == reflect.TypeFor[dsv.Time]():
		field.Set(reflect.ValueOf(dsv.Time{Time: time.Unix(1, 0)}))
	case field.Kind() == reflect.Bool:
		field.SetBool(true)
	case field.Kind() == reflect.String:
		field.SetString("0:1")
	case field.CanInt():
		field.SetInt(1)
	case field.CanUint():
		field.SetUint(1)
	case field.Kind() == reflect.Pointer:
		field.Set(reflect.New(field.Type().Elem()))
	case field.Kind() == reflect.Slice:
		field.Set(reflect.MakeSlice(field.Type(), 1, 1))
	default:
		t.Fatalf("this test cannot make a %v", field.Type())
	}
	return op
}

func TestEachFieldOfAnOpHasARow(t *testing.T) {
	fields := reflect.VisibleFields(reflect.TypeFor[dsv.Op]())
	if len(fields) != len(opFields) {
		t.Errorf("dsv.Op has %d fields, and opFields %d rows", len(fields), len(opFields))
	}
	var s Author
	plain := s.logOp(dsv.Namespace{}, dsv.Op{}, Meta{})
	for i, field := range fields {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if name == "-" {
			name = strings.ToLower(field.Name)
		}
		if !slices.ContainsFunc(opFields, func(f opField) bool { return f.name == name }) {
			t.Errorf("%s has no row", name)
			continue
		}
		if slices.Contains([]string{"op", "key", "value"}, name) {
			continue
		}
		op := opWith(t, i)
		if given := lists.Map(optionsOf(op), func(f opField) string { return f.name }); !slices.Equal(given, []string{name}) {
			t.Errorf("an operation with %s counts as one with %q", name, given)
		}
		logged := !reflect.DeepEqual(s.logOp(dsv.Namespace{}, op, Meta{}), plain)
		if want := name != "version"; logged != want {
			t.Errorf("the transaction gets %s: %v, want %v", name, logged, want)
		}
	}
}

func TestEachWriteTakesIfLastVersion(t *testing.T) {
	for kind := range logKinds {
		err := checkOptions(dsv.Op{Kind: kind, IfLastVersion: new(uint64)})
		if err != nil && dsv.AsError(err).Field == "if_last_version" {
			t.Error(err)
		}
	}
}

func TestOptionsOfAnEnvValue(t *testing.T) {
	taken := dsv.Op{IfVersion: new(uint64), JSON: true, Expires: dsv.Time{Time: time.Unix(1, 0)}, Metadata: new(dsv.MetadataChange)}
	if err := CheckEnvOptions(taken); err != nil {
		t.Error(err)
	}
	taken.Force = true
	const want = "takes no other options than if_version, json, expires, due and metadata"
	if err := CheckEnvOptions(taken); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}
