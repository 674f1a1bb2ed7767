package v1

import (
	"encoding/base64"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/node/api"
	"github.com/dsvault/dsv/internal/node/gateway"
)

// metrics is GET /metrics.
func (c call) metrics() error { return api.Metrics(c.Call) }

// cluster is GET /v1/cluster.
func (c call) cluster() error { return c.reply(c.Gateway.Cluster.Status(c.Context(), c.Session)) }

// operation is GET /v1/operations/{id}.
func (c call) operation() error {
	id, err := dsv.ParseTxID(c.Param("id"))
	if err != nil {
		return err
	}
	o, err := c.Gateway.Secrets.Operation(c.Context(), c.Session, id)
	return c.replyWithPosition(o, err, o.Position, 0, false)
}

// reshare is PUT /v1/keepers.
func (c call) reshare() error {
	body, err := c.ReadBody(jsonSlack, "body")
	if err != nil {
		return err
	}
	command, err := c.signedCommand(body.Reveal())
	if err != nil {
		return err
	}
	k, err := decodeKeeperSet(body.Reveal())
	if err != nil {
		return err
	}
	if err := c.Gateway.Cluster.Reshare(c.Context(), command, k); err != nil {
		return err
	}
	return c.SendEmpty(http.StatusNoContent)
}

func decodeKeeperSet(body []byte) (k dsv.KeeperSet, err error) {
	const maxKeepers = 64 // The node enforces a lower limit, with its own error.
	err = decodeObject(body, func(d *decoder, name string) error {
		switch name {
		case "threshold":
			n, err := d.uint(name, 2)
			k.Threshold = int(min(n, 255))
			return err
		case "keepers":
			return d.array(name, maxKeepers, func() error {
				var t dsv.KeeperAddress
				err := d.object(name, intoVariables(map[string]any{"keeper": (*string)(&t.Keeper), "addr": &t.Addr}))
				k.Keepers = append(k.Keepers, t)
				return err
			})
		}
		return errUnknownField
	})
	return k, err
}

// rotate is POST /v1/keys/rotate.
func (c call) rotate() error {
	command, err := c.signedCommand(nil)
	if err != nil {
		return err
	}
	if err := c.Gateway.Cluster.Rotate(c.Context(), command); err != nil {
		return err
	}
	return c.SendEmpty(http.StatusNoContent)
}

// signedCommand returns the admin command that the request and its body make up. The header DSV-Signature has the id of
// an admin token, a dot, and the signature in base64url without padding.
func (c call) signedCommand(body []byte) (m gateway.Command, err error) {
	author, signature, _ := strings.Cut(c.Header("Dsv-Signature"), ".")
	m.Author = author
	m.Payload = append([]byte(c.Route.Method+" "+c.Route.Pattern+"\n"), body...)
	m.Signature, err = base64.RawURLEncoding.DecodeString(signature)
	if err != nil || author == "" {
		return m, dsv.Invalid("DSV-Signature", "is missing or malformed: dsvctl makes it")
	}
	if c.R.TLS == nil {
		return m, dsv.Invalid("connection", "has no TLS, which the signature is bound to")
	}
	m.Connection, err = c.R.TLS.ExportKeyingMaterial(dsv.CommandExporter, nil, 32)
	return m, err
}
