package v1

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/protocol/layers"
)

// environment is GET …/environment.
func (c call) environment() error {
	o, err := c.environmentOptions()
	if err != nil {
		return err
	}
	env, err := c.Gateway.Secrets.ReadLayers(c.Context(), c.Session, c.Path.NS, o, true)
	if err != nil {
		return err
	}
	defer env.Wipe()
	size := 0
	for _, found := range env.Secrets {
		size += found.Value.Len()
	}
	if err := c.ChargeMemory(2 * size); err != nil {
		return err
	}
	// The field of the outer struct hides that of the Environment, whose values would be left out.
	rest, err := json.Marshal(struct {
		dsv.Environment
		Secrets *struct{} `json:"secrets,omitempty"`
	}{Environment: env})
	if err != nil {
		return err
	}
	body := append(rest[:len(rest)-len("}")], `,"secrets":`...)
	body = append(dsv.AppendList(body, env.Secrets, func(f dsv.Found) dsv.Secret { return f.Value }), '}')
	defer clear(body)
	return c.Send(http.StatusOK, mediaJSON, body)
}

// listEnvironment is GET …/environment-secrets.
func (c call) listEnvironment() error {
	o, err := c.environmentOptions()
	if err != nil {
		return err
	}
	return c.reply(c.Gateway.Secrets.ReadLayers(c.Context(), c.Session, c.Path.NS, o, false))
}

// getInherited is GET …/environment-secrets/{key}.
func (c call) getInherited() error {
	o, err := c.environmentOptions()
	if err != nil {
		return err
	}
	o.Keys = []dsv.Key{c.Path.Key}
	env, err := c.Gateway.Secrets.ReadLayers(c.Context(), c.Session, c.Path.NS, o, true)
	if err != nil {
		return err
	}
	found, err := layers.One(env)
	if err != nil {
		return err
	}
	c.W.Header()["Dsv-Layer"] = []string{found.Namespace}
	return c.sendFound(found)
}

// watchEnvironment is GET …/environment-watch. Like watch, it streams events unless the caller prefers JSON.
func (c call) watchEnvironment() error {
	inherits, err := c.inheritsParam()
	if err != nil {
		return err
	}
	var stream eventStream
	for cursor := cmp.Or(c.R.Header.Get("Last-Event-Id"), c.query.Get("cursor")); ; {
		got, err := c.Gateway.Watches.WatchEnvironment(c.Context(), c.Session, c.Path.NS, inherits, cursor)
		if err != nil {
			return err
		}
		if err := c.checkAfterWait(); err != nil {
			return err
		}
		if wantsLongPoll(c.Header("Accept")) {
			return c.json(http.StatusOK, got)
		}
		c.BeginChunk(mediaEvents)
		hasData := got.Reset || len(got.Changes) > 0
		if hasData {
			b, _ := json.Marshal(got) // Plain fields always encode.
			fmt.Fprintf(c.W, "data: %s\n", b)
		}
		stream.writeID(c.W, got.Cursor, hasData)
		if !c.EndChunk() {
			return nil
		}
		cursor = got.Cursor
	}
}

// inheritance is GET …/inherits.
func (c call) inheritance() error {
	o, err := c.readOptions()
	if err != nil {
		return err
	}
	return c.reply(c.Gateway.Secrets.Inheritance(c.Context(), c.Session, c.Path.NS, o))
}

// setInherits is PUT and DELETE …/inherits.
func (c call) setInherits() error {
	m, err := c.writeMeta()
	if err != nil {
		return err
	}
	r := dsv.InheritsRequest{Remove: c.Route.Method == http.MethodDelete}
	if r.DryRun, err = c.boolParam("dry_run"); err != nil {
		return err
	}
	if !r.Remove {
		if r.Inherits, err = c.inheritsBody(); err != nil {
			return err
		}
	}
	return c.reply(c.Gateway.Secrets.SetInherits(c.Context(), c.Session, c.Path.NS, r, m))
}

func (c call) inheritsBody() (inherits []dsv.Namespace, _ error) {
	err := c.jsonBody(0, func(d *decoder, name string) error {
		if name != "inherits" {
			return intoVariables(nil)(d, name)
		}
		inherits = []dsv.Namespace{}
		return d.array(name, dsv.MaxInherits, func() error {
			text, err := d.text(name)
			if err != nil {
				return err
			}
			layer, err := parseAs(name, text, dsv.ParseNamespace)
			inherits = append(inherits, layer)
			return err
		})
	})
	if err == nil && inherits == nil {
		err = dsv.Invalid("inherits", "is missing: give the list of layers, which may be empty")
	}
	return inherits, err
}

// effect is GET …/effect.
func (c call) effect() (err error) {
	change := dsv.PlannedChange{Op: dsv.OpKind(c.query.Get("op"))}
	if change.Keys, err = parseAll("only", c.query["only"], dsv.ParseKey); err != nil {
		return err
	}
	if change.MovedTo, err = c.namespaceParam("moved_to"); err != nil {
		return err
	}
	return c.reply(c.Gateway.Secrets.Effect(c.Context(), c.Session, c.Path.NS, change))
}

// environments is GET /v1/cluster/environments.
func (c call) environments() error {
	below, err := c.namespaceParam("below")
	if err != nil {
		return err
	}
	layer, err := c.namespaceParam("layer")
	if err != nil {
		return err
	}
	list, err := c.Gateway.Secrets.Environments(c.Context(), c.Session, dsv.EnvironmentsOptions{Below: below.String(), Layer: layer})
	if err != nil {
		return err
	}
	return c.reply(list, c.Authenticate()) // The token may have expired during the wait for the log.
}

func (c call) environmentOptions() (o dsv.EnvironmentOptions, err error) {
	if c.Header("Dsv-Min-Position") != "" {
		return o, dsv.Invalid("DSV-Min-Position", "is for one namespace: leave it out, since a strict read has all earlier writes")
	}
	read, err := c.readOptions()
	if err != nil {
		return o, err
	}
	o.At = read.At
	o.Consistency = read.Consistency
	if o.Pinned, err = c.boolParam("pinned"); err != nil {
		return o, err
	}
	if o.Inherits, err = c.inheritsParam(); err != nil {
		return o, err
	}
	o.Keys, err = parseAll("only", c.query["only"], dsv.ParseKey)
	return o, err
}

func (c call) inheritsParam() ([]dsv.Namespace, error) {
	if !c.query.Has("inherits") {
		return nil, nil
	}
	return parseAll("inherits", strings.Split(c.query.Get("inherits"), ","), dsv.ParseNamespace)
}

// namespaceParam returns the zero Namespace where the parameter is absent.
func (c call) namespaceParam(name string) (dsv.Namespace, error) {
	if !c.query.Has(name) {
		return dsv.Namespace{}, nil
	}
	return parseAs(name, c.query.Get(name), dsv.ParseNamespace)
}

// parseAs parses a name, and blames a fault on field.
func parseAs[T any](field, text string, parse func(string) (T, error)) (T, error) {
	name, err := parse(text)
	if err != nil {
		return name, dsv.Invalid(field, dsv.AsError(err).Detail)
	}
	return name, nil
}

func parseAll[T any](field string, texts []string, parse func(string) (T, error)) (names []T, _ error) {
	for _, text := range texts {
		name, err := parseAs(field, text, parse)
		if err != nil {
			return nil, err
		}
		names = append(names, name)
	}
	return names, nil
}
