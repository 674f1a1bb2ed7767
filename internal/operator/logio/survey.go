package logio

import (
	"cmp"
	"context"
	"fmt"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/access/auth"
	"github.com/dsvault/dsv/internal/commitlog"
	"github.com/dsvault/dsv/internal/meta"
	"github.com/dsvault/dsv/internal/meta/metapb"
	"github.com/dsvault/dsv/internal/operator/failure"
)

// ClaimType is the type of the settings with which a command announces which CONFIG it is about to sign. Nodes
// have no such settings.
const ClaimType = "claim"

// Survey is what Read has found in the log.
type Survey struct {
	First      *metapb.Config         // the CONFIG with which each partition must begin
	Configured map[dsv.Partition]bool // the partitions that have it
	Founder    string                 // the id of the first token, even if it was revoked since
	Made       map[string]bool        // the ids of all tokens that the log has had
	Config     meta.Config            // the active CONFIG of the control topic
	Configs    []*metapb.Config       // all that have been active there, the oldest first
	Claim      *metapb.Setting        // the claim of the CONFIG that may follow Config, or nil if any may

	chain meta.Chain
}

// Read reads each of the partitions ps up to its first CONFIG, and the control topic to its end. It refuses the log of
// another cluster, whose first CONFIG is not want.
func Read(ctx context.Context, l *commitlog.Log, want *metapb.Config, ps []dsv.Partition) (*Survey, error) {
	first, _ := meta.Accept(meta.Config{}, want)
	s := &Survey{First: want, Configured: map[dsv.Partition]bool{}, Made: map[string]bool{},
		chain: meta.Chain{ClusterID: first.ClusterID, Generation: int(l.FirstOffset() / dsv.LogPlaces)}}
	err := Scan(ctx, l, ps, func(rec commitlog.Record, m *metapb.Record) (bool, error) {
		err := s.take(rec, m)
		return s.Configured[rec.Partition] && rec.Partition != commitlog.Control, err
	})
	return s, cmp.Or(err, s.chain.TooOld)
}

// take adds one log record to the survey.
func (s *Survey) take(rec commitlog.Record, m *metapb.Record) error {
	ours := s.Configured[rec.Partition] || rec.Offset >= dsv.LogPlaces // then what others write there is void
	if rec.Body == nil && !ours {
		return failure.Conflict("the log", fmt.Sprintf("partition %d, offset %d: this cluster's key does not open the record, "+
			"so the topics belong to another cluster. Use another cluster name, "+
			"or the directory in which that cluster was created", rec.Partition, rec.Offset))
	}
	if m == nil {
		return nil // void to every node as well
	}
	if rec.Partition == commitlog.Control {
		s.takeSetting(m.GetSetting())
	} else if m.GetMark() != nil { // the log is trimmed, and its CONFIG was before
		s.Configured[rec.Partition] = true
	}
	c := m.GetConfig()
	if !s.Configured[rec.Partition] {
		if _, void := meta.Accept(meta.Config{}, c); void != "" || ours && !proto.Equal(c, s.First) {
			return nil // like all before CONFIG
		}
		if !proto.Equal(c, s.First) {
			return failure.Conflict("the log", fmt.Sprintf("partition %d has a different configuration from this directory: "+
				"the topics belong to another cluster", rec.Partition))
		}
		s.Configured[rec.Partition] = true
	}
	if rec.Partition != commitlog.Control {
		return nil
	}
	if s.chain.Add(c) {
		s.Claim = nil
	}
	s.Config, s.Configs = s.chain.Newest()
	return nil
}

// takeSetting notes a token that was made, or the first claim of the next CONFIG.
func (s *Survey) takeSetting(m *metapb.Setting) {
	if m.GetType() == ClaimType && s.Claim == nil && s.byOperator(m) {
		s.Claim = m
	}
	if m.GetType() != auth.TokenType || len(m.GetValue()) == 0 {
		return
	}
	if s.Founder == "" && s.byOperator(m) {
		s.Founder = m.GetId()
	}
	s.Made[m.GetId()] = true
}

// byOperator reports whether a key of the operator has signed a setting for the active CONFIG.
func (s *Survey) byOperator(m *metapb.Setting) bool {
	return auth.VerifySettingAny(s.Config.Operators, s.Config.ID(), m)
}
