package limit

import (
	"sync"
	"time"
)

const linesPerMinute = 100

// LogLimiter bounds the log lines that others can cause: each line once a minute, and 100 lines in that minute. The
// zero value is ready to use, and safe for concurrent use.
type LogLimiter struct {
	mu     sync.Mutex
	logged map[string]bool
	since  time.Time
}

// Allow reports whether a line may be logged now.
func (l *LogLimiter) Allow(line string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.since) >= time.Minute {
		l.logged = map[string]bool{}
		l.since = time.Now()
	}
	if l.logged[line] || len(l.logged) >= linesPerMinute {
		return false
	}
	l.logged[line] = true
	return true
}
