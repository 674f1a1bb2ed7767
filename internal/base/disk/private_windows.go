package disk

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/windows"
)

// CreateNew makes a file that does not exist, and opens it for writing. If the mode admits others, the file inherits
// the access control list of its folder.
func CreateNew(path string, mode fs.FileMode) (*os.File, error) {
	access, err := accessFor(mode)
	if err != nil {
		return nil, err
	}
	return create(path, access)
}

// create gives a file its access control list from the start, because a handle that was opened earlier would keep its access.
func create(path string, access *windows.SECURITY_DESCRIPTOR) (*os.File, error) {
	name, err := longName(path)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	const flags = windows.FILE_ATTRIBUTE_NORMAL | windows.FILE_FLAG_OPEN_REPARSE_POINT // It follows no link.
	handle, err := windows.CreateFile(name, windows.GENERIC_READ|windows.GENERIC_WRITE, windows.FILE_SHARE_READ,
		attributes(access), windows.CREATE_NEW, flags, 0)
	if err != nil {
		return nil, pathError("open", path, err)
	}
	return os.NewFile(uintptr(handle), path), nil
}

// MkdirPrivate is os.MkdirTemp. No other user can read the files that are made in the new folder.
func MkdirPrivate(parent, prefix string) (string, error) {
	dir := tempName(cmp.Or(parent, os.TempDir()), prefix)
	access, errAccess := privateAccess("OICI")
	name, errName := longName(dir)
	if err := errors.Join(errAccess, errName); err != nil {
		return "", err
	}
	if err := windows.CreateDirectory(name, attributes(access)); err != nil {
		return "", pathError("mkdir", dir, err)
	}
	return dir, nil
}

// longName converts a path for a system call. Go's runtime lifts the limit of 260 characters for absolute paths.
func longName(path string) (*uint16, error) { return windows.UTF16PtrFromString(Abs(path)) }

func attributes(access *windows.SECURITY_DESCRIPTOR) *windows.SecurityAttributes {
	return &windows.SecurityAttributes{Length: uint32(unsafe.Sizeof(windows.SecurityAttributes{})), SecurityDescriptor: access}
}

// accessFor returns nil for a mode that admits others.
func accessFor(mode fs.FileMode) (*windows.SECURITY_DESCRIPTOR, error) {
	if mode&0o077 != 0 {
		return nil, nil
	}
	return privateAccess("")
}

// privateAccess admits this user and the system, and inherits nothing. The flags say what inherits from it.
func privateAccess(flags string) (*windows.SECURITY_DESCRIPTOR, error) {
	user, err := currentUser()
	if err != nil {
		return nil, err
	}
	return windows.SecurityDescriptorFromString(fmt.Sprintf("O:%[1]sD:P(A;%[2]s;FA;;;%[1]s)(A;%[2]s;FA;;;SY)", user, flags))
}

func currentUser() (*windows.SID, error) {
	user, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	return user.User.Sid, nil
}

func accessOf(path string) (*windows.SECURITY_DESCRIPTOR, error) {
	return windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION)
}

// Perm translates the access control list of a file: 0600 if it is private, and otherwise 0644.
func Perm(path string, _ fs.FileInfo) fs.FileMode { return permOf(accessOf(path)) }

// PermOf is Perm for an open file.
func PermOf(f *os.File, _ fs.FileInfo) fs.FileMode {
	return permOf(windows.GetSecurityInfo(windows.Handle(f.Fd()), windows.SE_FILE_OBJECT, windows.DACL_SECURITY_INFORMATION))
}

func permOf(access *windows.SECURITY_DESCRIPTOR, err error) fs.FileMode {
	if err == nil && access != nil && isPrivate(access) {
		return 0o600
	}
	return 0o644
}

// contentRights let somebody read or change a file, or take the right to.
const contentRights = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA | windows.WRITE_DAC |
	windows.WRITE_OWNER | windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL

// privileged are those who can open a file whatever its access control list says.
var privileged = []windows.WELL_KNOWN_SID_TYPE{
	windows.WinLocalSystemSid, windows.WinBuiltinAdministratorsSid, windows.WinCreatorOwnerRightsSid,
}

// isPrivate reports whether only this user and the privileged reach a file's content. An unknown kind of entry counts
// as a grant to others.
func isPrivate(access *windows.SECURITY_DESCRIPTOR) bool {
	list, _, errList := access.DACL()
	user, errUser := currentUser()
	if errList != nil || errUser != nil || list == nil { // A file without a list is open to all.
		return false
	}
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if windows.GetAce(list, i, &entry) != nil {
			return false
		}
		if entry.Header.AceType == windows.ACCESS_DENIED_ACE_TYPE || entry.Mask&contentRights == 0 {
			continue
		}
		if entry.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE {
			return false
		}
		who := (*windows.SID)(unsafe.Pointer(&entry.SidStart))
		if !who.Equals(user) && !slices.ContainsFunc(privileged, who.IsWellKnown) {
			return false
		}
	}
	return true
}

// Owner returns -1 twice, as os.Geteuid and os.Getegid do here.
func Owner(fs.FileInfo) (uid, gid int) { return -1, -1 }

// MakePrivateCommand returns what a user types to close a file to others.
func MakePrivateCommand(path string) string {
	return fmt.Sprintf(`icacls "%s" /inheritance:r /grant:r "%s:F"`, path, os.Getenv("USERNAME"))
}
