package meta

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/dsvault/dsv/internal/format"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// Chain finds the valid sequence of CONFIGs in the control topic of one log. A rebuilt log begins with the CONFIGs of
// the earlier logs, and an attacker may have mixed in CONFIGs that the operator signed but that never took effect. So
// Chain tracks every valid sequence, until one of them reaches the CONFIG that starts this log.
type Chain struct {
	ClusterID  string
	Generation int    // of the log
	Known      Config // the newest CONFIG that the reader knows, if any
	// TooOld is set at the end of the topic if the chain continues with a CONFIG that only a later version understands.
	// Such a CONFIG is ignored if its sequence leaves out Known or the beginning of this log, because a replaced
	// operator key could have signed it.
	TooOld error
	tips   []chainTip
}

type chainTip struct {
	newest Config
	all    []*metapb.Config // the sequence up to newest, oldest first
}

// Add processes the next CONFIG of the topic, and reports whether it extends a valid sequence.
func (c *Chain) Add(pb *metapb.Config) bool {
	if c.tips == nil {
		c.tips = []chainTip{{}}
	}
	for _, e := range c.tips {
		next, void := Accept(e.newest, pb)
		switch {
		case next.ClusterID != c.ClusterID || next.Generation > c.Generation:
		case void == VoidTooOld && Includes(e.all, c.Known):
			c.TooOld = next.TooOld()
		case void == "" && !slices.ContainsFunc(c.tips, func(e chainTip) bool { return e.newest.Sum == next.Sum }):
			if next.Generation == c.Generation {
				c.tips = nil
			}
			if next.Generation == c.Generation && next.Starts != nil {
				c.TooOld = nil
			}
			c.tips = append(c.tips, chainTip{next, append(slices.Clip(e.all), pb)})
			return true
		}
	}
	return false
}

// Newest returns the newest CONFIG and the sequence that leads to it. Before the first, it returns the zero Config.
func (c *Chain) Newest() (Config, []*metapb.Config) {
	if c.tips == nil {
		return Config{}, nil
	}
	e := c.tips[len(c.tips)-1]
	return e.newest, e.all
}

// ReadChain decodes and verifies all CONFIGs of a cluster, oldest first, and also returns the newest. It drops fields
// that no signature covers, because nodes would refuse a record that has them.
func ReadChain(all [][]byte, cluster string) (out []*metapb.Config, newest Config, err error) {
	return readChainUpTo(format.Newest, all, cluster)
}

// ReadChainAsClient returns the newest CONFIG as ReadChain does, but also reads later levels, without their new fields.
// A client applies no records, and has to keep working when its cluster is upgraded.
func ReadChainAsClient(all [][]byte, cluster string) (Config, error) {
	const anyLevel = 1<<32 - 1
	_, newest, err := readChainUpTo(anyLevel, all, cluster)
	return newest, err
}

func readChainUpTo(maxLevel format.Level, all [][]byte, cluster string) (out []*metapb.Config, newest Config, err error) {
	for _, b := range all {
		c := new(metapb.Config)
		if len(b) > MaxRecord || (proto.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(b, c) != nil {
			return nil, newest, errors.New("it has a CONFIG that cannot be read")
		}
		next, void := acceptUpTo(maxLevel, newest, c)
		if void == VoidTooOld {
			return nil, newest, next.TooOld()
		}
		if void != "" || next.ClusterID != cluster {
			return nil, newest, errors.New("it has a CONFIG that is not of this cluster")
		}
		newest, out = next, append(out, c)
	}
	if len(out) == 0 {
		return nil, newest, errors.New("it has no CONFIG")
	}
	return out, newest, nil
}

// Includes reports whether c is among all CONFIGs of a cluster. Only Epoch and Sum are compared, and the zero Config is
// always included. If c is included, the later CONFIGs descend from its operator keys. That proves nothing about the
// earlier ones: see Fingerprints.
func Includes(all []*metapb.Config, c Config) bool {
	return c.Epoch == 0 || uint64(len(all)) >= c.Epoch && sha256.Sum256(all[c.Epoch-1].GetDocument()) == c.Sum
}

// Fingerprints returns for each CONFIG a SHA-256 over it and all earlier ones, in hex. The first is the cluster's id.
// The hash of a single CONFIG would not be enough, because anybody can sign the same document into a cluster of their
// own.
func Fingerprints(all []*metapb.Config) (out []string) {
	var before []byte
	for _, c := range all {
		sum := sha256.Sum256(append(before, c.GetDocument()...))
		before, out = sum[:], append(out, fmt.Sprintf("%x", sum))
	}
	return out
}

// WriteChain encodes CONFIGs for ReadChain.
func WriteChain(all []*metapb.Config) (out [][]byte) {
	for _, c := range all {
		b, _ := proto.Marshal(c) // it has only bytes
		out = append(out, b)
	}
	return out
}
