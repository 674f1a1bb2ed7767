package api

import (
	"net/http"

	"github.com/dsvault/dsv"
)

// cluster is GET /v1/cluster.
func (c *call) cluster() error { return c.reply(c.coord.Status(c.ctx, c.session)) }

// operation is GET /v1/operations/{id}.
func (c *call) operation() error {
	id, err := dsv.ParseTxID(c.param("id"))
	if err != nil {
		return err
	}
	o, err := c.coord.Operation(c.ctx, c.session, id)
	return c.replyAt(o, err, o.Position, 0, false)
}

// reshare is PUT /v1/keepers.
func (c *call) reshare() error {
	body, err := c.readBody(jsonSlack, "body")
	if err != nil {
		return err
	}
	command, err := c.command(body.Reveal())
	if err != nil {
		return err
	}
	var k dsv.KeeperSet
	err = decodeObject(body.Reveal(), func(d *decoder, name string) error {
		switch name {
		case "threshold":
			n, err := d.uint(name, 2)
			k.Threshold = int(min(n, 255))
			return err
		case "keepers":
			return d.array(name, 64, func() error { // the node takes fewer
				var t dsv.KeeperAddress
				err := d.object(name, into(map[string]any{"keeper": (*string)(&t.Keeper), "addr": &t.Addr}))
				k.Keepers = append(k.Keepers, t)
				return err
			})
		}
		return errUnknown
	})
	if err != nil {
		return err
	}
	if err := c.coord.Reshare(c.ctx, command, k); err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}

// rotate is POST /v1/keys/rotate.
func (c *call) rotate() error {
	command, err := c.command(nil)
	if err == nil {
		err = c.coord.Rotate(c.ctx, command)
	}
	if err != nil {
		return err
	}
	return c.empty(http.StatusNoContent)
}
