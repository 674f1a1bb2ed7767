package disk

import (
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// FileID returns the creation time and the inode number of a file, which no copy of it shares. It returns "" if the
// file system does not record creation times.
func FileID(f *os.File) string {
	var st unix.Statx_t
	err := unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_BTIME|unix.STATX_INO, &st)
	if err != nil || st.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	created := time.Unix(st.Btime.Sec, int64(st.Btime.Nsec))
	return fmt.Sprintf("%s as file %d", created.UTC().Format(time.RFC3339Nano), st.Ino)
}
