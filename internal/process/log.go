package process

import (
	"io"
	"log/slog"

	"github.com/spf13/pflag"
)

// Log configures the log output of a process.
type Log struct{ Level, Format string }

// AddFlags adds --log-level and --log-format. The environment overrides the defaults in l.
func (l *Log) AddFlags(flags *pflag.FlagSet) {
	flags.StringVar(&l.Level, "log-level", EnvOr("DSV_LOG_LEVEL", l.Level), "debug, info, warn or error")
	flags.StringVar(&l.Format, "log-format", EnvOr("DSV_LOG_FORMAT", l.Format), "json or text")
}

// Logger returns a logger that writes to out, and its level, which may be changed.
func (l Log) Logger(out io.Writer) (*slog.Logger, *slog.LevelVar) {
	level := new(slog.LevelVar)
	_ = level.UnmarshalText([]byte(l.Level)) // An unknown word leaves it at info.
	opts := &slog.HandlerOptions{Level: level}
	if l.Format == "text" {
		return slog.New(slog.NewTextHandler(out, opts)), level
	}
	return slog.New(slog.NewJSONHandler(out, opts)), level
}
