package dsv

// MaxMountDescription is the longest description of a mount, in bytes.
const MaxMountDescription = 1024

// Mount tells Vault's clients that a namespace is a KV engine. It has no storage of its own, and grants nothing.
type Mount struct {
	Path                string `json:"path"`    // a namespace
	Version             int64  `json:"version"` // of the KV engine: 1 or 2
	Description         string `json:"description"`
	DefaultLeaseSeconds int64  `json:"default_lease_seconds"` // after which clients of version 1 read again; 0 = 32 days
	MaxLeaseSeconds     int64  `json:"max_lease_seconds"`     // bounds the default; 0 = not set

	// Adopted says that the secrets do not belong to the mount, so disabling it never destroys them.
	Adopted bool `json:"adopted"`
	// Disabled says that the mount has ended. Clients are still told its path, or they would write into its parent.
	Disabled bool `json:"disabled,omitempty"`
	// ImplicitVersion says that the mount has version 1 because a client of Vault named none. It then shows no options.
	ImplicitVersion bool `json:"implicit_version,omitempty"`

	Warnings []string `json:"warnings,omitempty"` // only in the answer that creates it
}

// MountChange sets the fields of a Mount that it has.
type MountChange struct {
	Version             int64   `json:"version,omitempty"` // can only rise; 0 = as it is, or 2 for a new mount
	Description         *string `json:"description,omitempty"`
	DefaultLeaseSeconds *int64  `json:"default_lease_seconds,omitempty"`
	MaxLeaseSeconds     *int64  `json:"max_lease_seconds,omitempty"`
	Adopt               bool    `json:"adopt,omitempty"` // marks it as adopted; version 1 over existing secrets needs that
	ImplicitVersion     bool    `json:"implicit_version,omitempty"`
}

// Mounts lists recorded mounts, by path.
type Mounts struct {
	Mounts []Mount `json:"mounts"`
}
