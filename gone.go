package dsv

// Gone says why a name that had a value has none. It goes with CodeNotFound, from records of level 7 on, and is empty
// for a secret that never existed or was only deleted. A later release may add reasons.
type Gone string

// The reasons. For a read at an earlier time, the first two are about the secret that had a value then.
const (
	GonePurged    Gone = "purged"
	GoneMoved     Gone = "moved"
	GoneDestroyed Gone = "destroyed" // its last version was destroyed while it was live
)

// Phrase returns words such as "was moved to shop:KEY". movedTo may be empty.
func (g Gone) Phrase(movedTo string) string {
	if movedTo == "" {
		return "was " + string(g)
	}
	return "was " + string(g) + " to " + movedTo
}

// Move says that a secret which had a key of the listed namespace has another name now.
type Move struct {
	Key string `json:"key"`
	To  string `json:"to"` // NAMESPACE:KEY, after all its moves
}

// Exposure says how far thefts have exposed a version.
type Exposure string

// The exposures. The empty one is none.
const (
	ExposureNear Exposure = "near" // thieves lack one shard
	ExposureRead Exposure = "read" // they have enough shards to read it
)
