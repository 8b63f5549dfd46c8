package portable

import "golang.org/x/sys/windows"

// share gives all users access to a file.
func share(path string) error {
	descriptor, err := windows.SecurityDescriptorFromString("D:(A;;FA;;;WD)")
	if err != nil {
		return err
	}
	list, _, err := descriptor.DACL()
	if err != nil {
		return err
	}
	const part = windows.DACL_SECURITY_INFORMATION
	return windows.SetNamedSecurityInfo(path, windows.SE_FILE_OBJECT, part, nil, nil, list, nil)
}
