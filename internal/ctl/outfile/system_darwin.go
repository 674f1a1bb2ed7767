package outfile

import "os"

// mounted returns false, since single files are never mount points here.
func mounted(string) bool { return false }

// holdOffReaders does nothing, since only Linux has leases.
func holdOffReaders(*os.File) {}
