package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/dsvault/dsv"
)

// check is the verdict on a case. Values are read when nothing is staged any more: no write can take effect later.
func (s *stage) check(ctx context.Context) error {
	for _, hit := range s.armed {
		if err := hit(); err != nil {
			return err
		}
	}
	if err := within(ctx, func() error { return s.whole(ctx, -1) }); err != nil {
		return err
	}
	var first []string
	for i := range s.at {
		var values []string
		var wrong error
		err := within(ctx, func() error {
			if values, wrong = s.read(ctx, i); dsv.KindOf(wrong) == dsv.KindUnavailable { // a busy machine
				return wrong
			}
			return nil
		})
		if err := cmp.Or(err, wrong); err != nil {
			return fmt.Errorf("a read at %s: %w", s.NodeID(i), err)
		}
		if i == 0 {
			first = values
		}
		if !slices.Equal(values, first) {
			return fmt.Errorf("%s reads %q, and n1 %q", s.NodeID(i), values, first)
		}
	}
	there := 0
	for _, w := range s.writes {
		version := uint64(slices.Index(first, w.value) + 1) // 0: it has not taken effect
		there += int(min(version, 1))
		switch e := dsv.AsError(w.err); {
		case w.err == nil && (version == 0 || version != w.version):
			return fmt.Errorf("version %d was acknowledged, and its value is version %d", w.version, version)
		case w.err == nil, w.String() == "none" && e.Kind == dsv.KindUnknownOutcome, w.String() == "500" && !s.no500:
		case e.Kind == dsv.KindUnknownOutcome:
			if err := within(ctx, func() error { return s.settled(ctx, e.Operation, version) }); err != nil {
				return err
			}
		case e.Kind != dsv.KindUnavailable:
			return fmt.Errorf("an answer that must not be: %w", w.err)
		case version > 0:
			return fmt.Errorf("a write that was answered 503 is version %d: %w", version, w.err)
		}
	}
	if there != len(first) {
		return fmt.Errorf("%d writes have made %d versions", there, len(first))
	}
	s.shards += int64(there)
	return within(ctx, func() error { return s.whole(ctx, s.shards) })
}

// whole returns nil if all nodes are at rest with the same digests, and have so many shards, unless that is -1.
func (s *stage) whole(ctx context.Context, shards int64) error {
	var first dsv.Status
	for i, cl := range s.at {
		st, err := cl.Status(ctx)
		if err != nil {
			return fmt.Errorf("%s: %w", s.NodeID(i), err)
		}
		if i == 0 {
			first = st
		}
		own := st.Members[slices.IndexFunc(st.Members, func(m dsv.MemberStatus) bool { return m.Node == st.Node })]
		if st.State != dsv.Healthy || !own.Whole || own.Staged != 0 || own.Holes != 0 {
			return fmt.Errorf("%s has %d writes staged and %d holes, and says %s %q %q", st.Node, own.Staged, own.Holes, st.State, st.Why, st.Alarms)
		}
		if shards >= 0 && own.Shards != shards {
			return fmt.Errorf("%s has %d shards of %d versions", st.Node, own.Shards, shards)
		}
		for p, at := range st.Partitions {
			if at.Digest == "" || at.Digest != first.Partitions[p].Digest {
				return fmt.Errorf("partition %d has the digest %q on %s, and %q on n1", p, at.Digest, st.Node, first.Partitions[p].Digest)
			}
		}
	}
	return nil
}

// read returns the values of all versions as one node gives them. Each holder must have a good shard of each.
func (s *stage) read(ctx context.Context, node int) (values []string, err error) {
	all, err1 := s.at[node].Shards(ctx, s.path)
	newest, err2 := s.at[node].Get(ctx, s.path, nil)
	if err := cmp.Or(err1, err2); err != nil {
		return nil, err
	}
	for i, v := range all.Versions {
		for _, h := range v.Holders {
			if h.State == "silent" || h.State == "not-asked" {
				return nil, dsv.E(dsv.KindUnavailable, dsv.CodeNotReady, string(h.Node)+" does not tell of its shard")
			} else if h.State != "good" {
				return nil, fmt.Errorf("the shard of version %d is %s on %s", v.Version, h.State, h.Node)
			}
		}
		found, err := s.at[node].Get(ctx, s.path, &dsv.ReadOptions{Version: uint64(i + 1)})
		if err != nil {
			return nil, err
		}
		values = append(values, string(found.Value.Reveal()))
	}
	if len(values) == 0 || values[len(values)-1] != string(newest.Value.Reveal()) {
		return nil, fmt.Errorf("of %d versions it gives number %d as the newest", len(values), newest.Version)
	}
	return values, nil
}

// settled returns nil if all nodes tell of the operation in a 504 that it has made this version, or none if that is 0.
func (s *stage) settled(ctx context.Context, operation string, version uint64) error {
	id, err := dsv.ParseTxID(operation)
	for i := 0; i < len(s.at) && err == nil; i++ {
		var o dsv.Outcome
		o, err = s.at[i].Operation(ctx, id)
		made := o.State == dsv.Committed && len(o.Results) == 1 && o.Results[0].Version == version
		if err == nil && !made && (version > 0 || o.State != dsv.Expired) {
			err = fmt.Errorf("%s says %+v of a 504 whose value is version %d", s.NodeID(i), o, version)
		}
	}
	return err
}
