package request

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/envfile/dotenv"
)

// Authorizer returns an error unless the caller has all of the verbs on a secret.
type Authorizer func(auth.Verb, dsv.Path) error

// CheckWrite refuses a write that is malformed or not authorized. It looks nothing up.
func CheckWrite(ns dsv.Namespace, op dsv.Op, m Meta, authorize Authorizer) error {
	if err := m.Validate(); err != nil {
		return err
	}
	if err := checkOp(ns, op, authorize); err != nil {
		return err
	}
	return checkTotals(ns, op)
}

// CheckBatch is CheckWrite for operations that are done together. Its errors name the operation by its
// 1-based index.
func CheckBatch(ns dsv.Namespace, ops []dsv.Op, m Meta, authorize Authorizer) error {
	if err := m.Validate(); err != nil {
		return err
	}
	if len(ops) == 0 {
		return dsv.Invalid("operations", "is missing or empty")
	}
	type target struct {
		key     dsv.Key
		version uint64 // Gets may ask for several versions of one key.
	}
	seen := make(map[target]bool, len(ops))
	size := 0
	for i, op := range ops {
		err := checkOp(ns, op, authorize)
		size += op.Value.Len()
		own := target{key: op.Key}
		if op.Kind == dsv.OpGet {
			own.version = op.Version
		}
		switch {
		case err != nil:
		case seen[own]:
			err = dsv.Invalid("key", "appears in two operations: use each key once in a batch")
		case (op.Kind == dsv.OpGet) != (ops[0].Kind == dsv.OpGet):
			err = dsv.Invalid("op", "mixes gets with writes: send two batches")
		case size > dsv.MaxBatchBytes:
			err = BatchTooLarge("hold more than 4 MiB of values")
		}
		if err != nil {
			return dsv.AtIndex(err, i+1)
		}
		seen[own] = true
	}
	return cmp.Or(checkMoves(ns, ops), checkTotals(ns, ops...))
}

// checkMoves refuses a batch with a move, unless it has only moves that the log takes together.
func checkMoves(ns dsv.Namespace, ops []dsv.Op) error {
	if len(ops) == 1 || !slices.ContainsFunc(ops, func(op dsv.Op) bool { return op.MovedTo != "" }) {
		return nil
	}
	to, _, _ := strings.Cut(ops[0].MovedTo, ":")
	goesElsewhere := func(op dsv.Op) bool { return !strings.HasPrefix(op.MovedTo, to+":") }
	if len(ops) > dsv.MaxMoveOps || to == ns.String() || slices.ContainsFunc(ops, goesElsewhere) {
		return dsv.Invalid("moved_to", fmt.Sprintf("needs a batch of up to %d purges that all move to one other namespace", dsv.MaxMoveOps))
	}
	return nil
}

func checkOp(ns dsv.Namespace, op dsv.Op, authorize Authorizer) error {
	verbs := VerbsOf(op.Kind)
	if verbs != 0 && op.SyncMark != "" {
		verbs |= auth.Import
	}
	if verbs == 0 {
		return dsv.Invalid("op", "must be get, create, update, put, delete, undelete, destroy, "+
			"delete_versions, undelete_versions, set_metadata, purge or import")
	}
	if _, err := dsv.ParseKey(op.Key.String()); err != nil {
		return err
	}
	if err := authorize(verbs, dsv.Path{NS: ns, Key: op.Key}); err != nil {
		return err
	}
	if op.Metadata != nil && op.Metadata.Labels.Get(dotenv.AllowLoaderLabel) != "" {
		if err := authorize(auth.Destroy, dsv.Path{NS: ns, Key: op.Key}); err != nil {
			denial := *dsv.AsError(err)
			denial.Detail += ". Setting the label " + dotenv.AllowLoaderLabel + " needs that right"
			return &denial
		}
	}
	switch {
	case op.HasValue() && op.Value.Reveal() == nil:
		return dsv.Invalid("value", `is missing: give "value" (base64) or "text"`)
	case op.Kind == dsv.OpDestroy && op.All && len(op.Versions) > 0:
		return dsv.Invalid("versions", `cannot be combined with "all": give one of the two`)
	case op.Kind == dsv.OpDestroy && !op.All && len(op.Versions) == 0:
		return dsv.Invalid("versions", `is missing: give "versions" or "all": true`)
	}
	last := uint64(0)
	for _, v := range op.Versions {
		if v <= last {
			return dsv.Invalid("versions", "must be positive numbers, ascending and distinct")
		}
		last = v
	}
	return checkOptions(op)
}

// BatchTooLarge returns the error for operations that exceed a limit together.
func BatchTooLarge(detail string) error {
	return &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: "operations", Detail: detail}
}

// ValueTooLarge returns the error for a value of more than limit bytes.
func ValueTooLarge(limit int) error {
	detail := fmt.Sprintf("is larger than %d bytes", limit)
	return &dsv.Error{Kind: dsv.KindTooLarge, Code: dsv.CodeTooLarge, Field: "value", Detail: detail}
}
