package rotate

import (
	"cmp"
	"fmt"
)

// checkProtection refuses a job that would show a gateway a protected password, or that could set a password at its
// target and then not publish it.
func (j *job) checkProtection() error {
	hasRecord := j.Target != nil
	switch {
	case hasRecord && j.view.Protects(j.Secret.NS) && !j.view.Protects(j.Record.NS):
		return fmt.Errorf("it is protected, but its rotation record, which also holds its passwords, is not: "+
			`have the operator protect %s, or set "records" to a protected namespace`, j.Record.NS)
	case j.Check:
		return nil
	case hasRecord:
		return cmp.Or(j.view.CheckWrite(j.Secret.NS), j.view.CheckWrite(j.Record.NS))
	}
	return j.view.CheckWrite(j.Secret.NS)
}
