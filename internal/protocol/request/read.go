package request

import (
	"time"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/base/lists"
)

// ReadQuery asks for one version of a secret, as dsv.ReadOptions do.
type ReadQuery struct {
	Key     dsv.Key
	Version uint64
	At      time.Time
	Value   bool // the value is wanted too
}

// ReadResult is the result of a ReadQuery. Err, if set, is a 404 or 410.
type ReadResult struct {
	dsv.Found
	Err   error
	Level uint32 // the format level that is active for the secret
}

// QueriesOf returns the queries for a batch of gets.
func QueriesOf(gets []dsv.Op) []ReadQuery {
	return lists.Map(gets, func(o dsv.Op) ReadQuery { return ReadQuery{Key: o.Key, Version: o.Version, Value: true} })
}

// BatchOf returns the result of a batch of gets. Unless all secrets exist, it fails and wipes the values.
func BatchOf(ns dsv.Namespace, gets []dsv.Op, results []ReadResult) (dsv.BatchResult, error) {
	var out dsv.BatchResult
	for i, a := range results {
		if a.Err != nil {
			Wipe(results)
			path := dsv.Path{NS: ns, Key: gets[i].Key}
			return dsv.BatchResult{}, dsv.AtIndex(WithOp(a.Err, "batch", path.String()), i+1)
		}
		out.Found = append(out.Found, a.Found)
		out.Position = a.Position
	}
	return out, nil
}

// Wipe wipes the values in the results.
func Wipe(list []ReadResult) {
	for _, a := range list {
		a.Value.Wipe()
	}
}
