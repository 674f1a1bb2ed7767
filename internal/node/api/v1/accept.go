package v1

import (
	"cmp"
	"mime"
	"strconv"
	"strings"
)

// wantsBytes reports whether a header Accept asks for a value itself, and not for JSON.
func wantsBytes(accept string) bool { return listsBefore(accept, mediaBytes, mediaJSON) }

// wantsLongPoll reports whether a header Accept prefers JSON to a stream of events, by weight and then by order.
func wantsLongPoll(accept string) bool {
	forJSON := weight(accept, mediaJSON)
	forEvents := weight(accept, mediaEvents, "text/*", "*/*")
	if forJSON != forEvents {
		return forJSON > forEvents
	}
	return forJSON > 0 && listsBefore(strings.ToLower(accept), mediaJSON, mediaEvents)
}

// listsBefore reports whether accept names a media type, and not the other one before it.
func listsBefore(accept, media, other string) bool {
	for part := range strings.SplitSeq(accept, ",") {
		listed, _, _ := strings.Cut(part, ";")
		listed = strings.TrimSpace(listed)
		if listed == media || listed == other {
			return listed == media
		}
	}
	return false
}

// weight returns the parameter q of the first of the media ranges that accept names, or 0 if it names none.
func weight(accept string, ranges ...string) float64 {
	for _, media := range ranges {
		for part := range strings.SplitSeq(accept, ",") {
			if listed, params, _ := mime.ParseMediaType(part); listed == media {
				q, _ := strconv.ParseFloat(cmp.Or(params["q"], "1"), 64) // A malformed weight counts as 0.
				return q
			}
		}
	}
	return 0
}
