package commitlog

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
)

// A broker frees the space of deleted records only by whole segments, and by default it fills one for a week or up to
// 1 GiB. With a shorter Config.Keep, the disk would keep much more than the log does.
const (
	segmentAgeSetting = "segment.ms"
	// segmentsPerKeep is how many segments are begun within Config.Keep, as far as the two bounds allow.
	segmentsPerKeep = 7
	minSegmentAge   = 5 * time.Second
	maxSegmentAge   = 7 * 24 * time.Hour
	// embeddedSegmentBytes bounds the segments of the embedded broker, which ignores their age.
	embeddedSegmentBytes = 4 << 20
)

// fitSegments has the brokers begin new segments of the log topic as often as suits Config.Keep. No promise rests on
// that, so a service may refuse it.
func fitSegments(ctx context.Context, adm *kadm.Client, cfg Config, st *topicState) {
	age := min(max(cfg.Keep/segmentsPerKeep, minSegmentAge), maxSegmentAge)
	wanted := strconv.FormatInt(age.Milliseconds(), 10)
	if cfg.Keep == 0 || st.segmentAge == wanted {
		return
	}
	alter := []kadm.AlterConfig{{Op: kadm.SetConfig, Name: segmentAgeSetting, Value: &wanted}}
	_, _ = adm.AlterTopicConfigs(ctx, alter, cfg.logTopic())
}

// segmentAgeIn returns segment.ms among the settings of a topic, or "".
func segmentAgeIn(settings []kadm.Config) string {
	i := slices.IndexFunc(settings, func(c kadm.Config) bool { return c.Key == segmentAgeSetting })
	if i < 0 {
		return ""
	}
	return settings[i].MaybeValue()
}
