package store

// Backend is a Store that also reports on the health of its storage.
type Backend interface {
	Store

	// Whole reports whether the store certainly has all its rows, because it is new or was closed cleanly.
	// Otherwise rows may be missing, and Whole stays false over any number of restarts until Checked is called.
	Whole() bool
	// Checked records that the caller has looked for all its rows and knows which are missing.
	Checked()
	// Home identifies the location of the data. A copy of the store has a different home than the original.
	Home() string
	// Hangs reports whether a write has been waiting for the storage for seconds.
	Hangs() bool
	// Gone reports whether the data of the open store were deleted, moved or replaced.
	Gone() bool
}
