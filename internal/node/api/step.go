package api

import (
	"github.com/dsvault/dsv"
	"github.com/dsvault/dsv/internal/audit"
)

// Step runs one of the calls to the gateway that a request makes for its caller. Each is authenticated and recorded as
// if it were a request by itself. With scan, its reads only compare values: see [audit.ScanDetail].
func (c *Call) Step(scan bool, run func() error) error {
	whole := c.recorder
	defer func() { c.recorder = whole }()
	c.beginAudit()
	if scan {
		c.recorder.MarkScan()
		defer c.memory.release() // A value is wiped as soon as it is compared.
	}
	err := c.Authenticate()
	if err == nil {
		err = run()
	}
	c.recorder.Finish(audit.Route{Method: c.Route.Method, Pattern: c.Route.Pattern}, dsv.CodeOf(err))
	return err
}
