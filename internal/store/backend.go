package store

// Backend is a Store that also reports on the health of its storage.
type Backend interface {
	Store

	// Intact reports whether the store certainly has all its rows, because it is new or was closed cleanly. Otherwise
	// rows may be missing, and Intact stays false over any number of restarts until MarkChecked is called.
	Intact() bool
	// MarkChecked notes that the caller has looked for all its rows and knows which are missing.
	MarkChecked()
	// LocationID identifies where the data are. A copy of the store has a different one than the original.
	LocationID() string
	// Stalled reports whether a write has been waiting for the storage for seconds.
	Stalled() bool
	// Gone reports whether the data of the open store were deleted, moved or replaced.
	Gone() bool
}
