// Package keylog makes a node write the secrets of its TLS connections into the file that SECRECY_KEY_LOG names.
package keylog

import (
	"crypto/tls"
	"io"
	"os"

	"github.com/dsvault/dsv/internal/base/hook"
)

// Variable names the file of the key log.
const Variable = "SECRECY_KEY_LOG"

func init() {
	path := os.Getenv(Variable)
	if path == "" {
		return
	}
	file, err := os.Create(path)
	if err != nil {
		panic(err)
	}
	hook.Attach(func(h *hook.Handlers) {
		h.WrapTLS = func(conf *tls.Config) *tls.Config { return withKeyLog(conf, file) }
	})
}

func withKeyLog(conf *tls.Config, log io.Writer) *tls.Config {
	if conf == nil {
		return nil
	}
	conf = conf.Clone()
	conf.KeyLogWriter = log
	if choose := conf.GetConfigForClient; choose != nil {
		conf.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			chosen, err := choose(hello)
			return withKeyLog(chosen, log), err
		}
	}
	return conf
}
