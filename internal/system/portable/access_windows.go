package portable

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"unsafe"

	"golang.org/x/sys/windows"
)

// contentRights are the rights that let an account read or change a file's content, or grant itself such a right.
const contentRights = windows.FILE_READ_DATA | windows.FILE_WRITE_DATA | windows.FILE_APPEND_DATA |
	windows.WRITE_DAC | windows.WRITE_OWNER | windows.GENERIC_READ | windows.GENERIC_WRITE | windows.GENERIC_ALL

// CreateTemp creates a file that only this user, the system and administrators can open, if mode is private. With any
// other mode, the file inherits the access control list of dir.
func CreateTemp(dir, pattern string, mode fs.FileMode) (*os.File, error) {
	if mode&groupAndOthers != 0 {
		return os.CreateTemp(dir, pattern)
	}
	self, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return nil, err
	}
	// "D:P" begins a list that inherits nothing, and each "A;;FA" allows full access. The list is set at creation,
	// because a later change would not affect a process that has already opened the file.
	list := "D:P(A;;FA;;;" + self.User.Sid.String() + ")(A;;FA;;;SY)(A;;FA;;;BA)"
	descriptor, err := windows.SecurityDescriptorFromString(list)
	if err != nil {
		return nil, err
	}
	security := &windows.SecurityAttributes{SecurityDescriptor: descriptor}
	security.Length = uint32(unsafe.Sizeof(*security))
	path := filepath.Join(dir, strings.Replace(pattern, "*", rand.Text()[:12], 1))
	return createFile(path, windows.GENERIC_READ|windows.GENERIC_WRITE, security, windows.CREATE_NEW,
		windows.FILE_ATTRIBUTE_NORMAL)
}

// CheckPrivate returns an error if the file's access control list admits an account other than its owner, this user,
// the system and administrators.
func CheckPrivate(path string, _ fs.FileInfo) error {
	self, err := windows.GetCurrentProcessToken().GetTokenUser()
	if err != nil {
		return err
	}
	other, err := otherAccount(path, self.User.Sid)
	if err != nil {
		return fmt.Errorf("%s may be accessible to other users: %w; move it to an NTFS disk", path, err)
	}
	if other == "" {
		return nil
	}
	return fmt.Errorf(`%[1]s is accessible to %[2]s; run icacls "%[1]s" /reset, and then `+
		`icacls "%[1]s" /inheritance:r /grant:r "*%[3]s:F"`, path, other, self.User.Sid)
}

// otherAccount returns the name of an account whose access makes the file not private, or "" if there is none.
func otherAccount(path string, self *windows.SID) (string, error) {
	descriptor, err := windows.GetNamedSecurityInfo(path, windows.SE_FILE_OBJECT,
		windows.OWNER_SECURITY_INFORMATION|windows.DACL_SECURITY_INFORMATION)
	if err != nil {
		return "", err
	}
	if descriptor == nil {
		return "", errors.New("it has no security descriptor")
	}
	owner, _, err := descriptor.Owner()
	if err != nil || owner == nil || owner.IsWellKnown(windows.WinWorldSid) { // FAT reports Everyone as the owner
		return "", errors.New("it has no owner")
	}
	list, _, err := descriptor.DACL()
	if err != nil || list == nil {
		return "", errors.New("it has no access control list")
	}
	for i := range uint32(list.AceCount) {
		var entry *windows.ACCESS_ALLOWED_ACE
		if err := windows.GetAce(list, i, &entry); err != nil {
			return "", err
		}
		if entry.Header.AceType == windows.ACCESS_DENIED_ACE_TYPE || entry.Mask&contentRights == 0 {
			continue
		}
		if entry.Header.AceType != windows.ACCESS_ALLOWED_ACE_TYPE {
			return "unknown accounts", nil
		}
		account := (*windows.SID)(unsafe.Pointer(&entry.SidStart)) //nolint:gosec // the entry ends with its SID.
		if !account.Equals(self) && !account.Equals(owner) && !isPrivileged(account) {
			return accountName(account), nil
		}
	}
	return "", nil
}

// isPrivileged reports whether account can gain access to a file regardless of its access control list.
func isPrivileged(account *windows.SID) bool {
	return account.IsWellKnown(windows.WinLocalSystemSid) ||
		account.IsWellKnown(windows.WinBuiltinAdministratorsSid) ||
		account.IsWellKnown(windows.WinCreatorOwnerRightsSid)
}

func accountName(account *windows.SID) string {
	if name, _, _, err := account.LookupAccount(""); err == nil && name != "" {
		return name
	}
	return account.String()
}

// Perm returns a private mode if the file is private. Go reports every file on Windows as readable by all users.
func Perm(path string, info fs.FileInfo) fs.FileMode {
	if CheckPrivate(path, info) == nil {
		return info.Mode().Perm() &^ groupAndOthers
	}
	return info.Mode().Perm()
}

// Owner returns -1 twice, because Windows has no numeric ids.
func Owner(fs.FileInfo) (uid, gid int) { return -1, -1 }

// CheckWritable returns an error unless this process may create files in dir.
func CheckWritable(dir string) error {
	handle, err := open(dir, windows.FILE_WRITE_DATA)
	if err != nil {
		return err
	}
	return handle.Close()
}
