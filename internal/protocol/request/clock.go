package request

import "github.com/dsvault/dsv"

// ClockAheadError returns the error that refuses a request because the log has times in the future. consequence says
// what would go wrong. An end-to-end client needs equal responses from all holders, so the text has no number. Its kind
// is not a conflict, since that client would then try again.
func ClockAheadError(consequence string) error {
	return dsv.E(dsv.KindUnprocessable, dsv.CodeLogClockAhead, "a broker's clock has dated the log in the future, so "+consequence+
		". Correct that clock, then run dsvctl log rebuild --close: see docs/runbooks/clock-skew.md")
}
