package auth

import (
	"slices"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/meta/metapb"
)

// EndToEndText is Text for an end-to-end token. Clients refuse to send it.
func (t Token) EndToEndText() dsv.Secret { return t.text(dsv.EndToEndPrefix + scheme) }

// EndToEndText is Text for an end-to-end pass, or a child of an end-to-end token.
func (c *Chain) EndToEndText(secret dsv.Secret) dsv.Secret {
	text := c.Text(secret, len(c.Endorsements))
	defer text.Wipe()
	return dsv.SecretOf(slices.Concat([]byte(dsv.EndToEndPrefix), text.Reveal()))
}

// TokenKey returns the public key of a token setting, of either kind.
func TokenKey(m *metapb.Token) []byte {
	if isEndToEnd(m) {
		return m.GetEndToEndKey()
	}
	return m.GetKey()
}

// isEndToEnd reports whether a token setting is end-to-end. If the setting also has an ordinary key, it is not, because
// nodes below format.EndToEndTokens read it that way.
func isEndToEnd(m *metapb.Token) bool { return len(m.GetKey()) == 0 && len(m.GetEndToEndKey()) > 0 }

// AllowViaGateway refuses an end-to-end caller, for whom no node may act as a gateway.
func (c *Caller) AllowViaGateway() error {
	if !c.EndToEnd {
		return nil
	}
	return explained(dsv.CodeAdministration, c.String()+" is an end-to-end token, which must never be sent. "+
		"A node has seen it now: revoke it, and use a new one with dsvctl or the Go client and the cluster's fingerprint")
}
