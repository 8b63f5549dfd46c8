package config

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
)

// Here is a placeholder for the directory of the configuration file. It may appear at the start of a path. A directory
// that holds the configuration and the files that it names can therefore be copied or moved. Any other path is
// absolute, or relative to the working directory.
const Here = "$CONFIG_DIR"

// Place replaces the placeholder Here with the directory of the configuration file at path, in all values that were
// read from that file.
//
// Earlier builds wrote absolute paths for all files next to the configuration. If such a directory,
// NETWORK/nodes/ID, has since been copied or moved, the paths still name the old location, to which the copy should
// not write. Place then rewrites them to the new location. It detects this case when tls_key names a file in the
// old location and a separate file of that name exists in the new one.
func Place(path string, into any) error {
	dir, err := directoryOf(path)
	if err != nil {
		return err
	}
	eachString(reflect.ValueOf(into), func(value string) string {
		if value == Here {
			return dir
		}
		if rest, ok := strings.CutPrefix(value, Here+"/"); ok {
			return filepath.Join(dir, rest)
		}
		return value
	})
	if from, to, ok := moved(dir, tlsKeyOf(reflect.ValueOf(into))); ok {
		eachString(reflect.ValueOf(into), func(value string) string {
			if rest, ok := strings.CutPrefix(value, from+"/"); ok {
				return filepath.Join(to, rest)
			}
			return value
		})
	}
	return nil
}

// directoryOf returns the absolute directory of a file, following the file if it is a symbolic link.
func directoryOf(path string) (string, error) {
	if info, err := os.Lstat(path); err == nil && info.Mode()&os.ModeSymlink != 0 {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return "", err
		}
	}
	path, err := filepath.Abs(path)
	return filepath.Dir(path), err
}

// moved reports whether a network's directory was copied or moved, and its old and new locations. dir is a node's
// directory in it, and key is the path of the node's key in the configuration.
func moved(dir, key string) (from, to string, ok bool) {
	named := filepath.Dir(key)
	root := func(dir string) string { return filepath.Dir(filepath.Dir(dir)) }
	from, to = root(named), root(dir)
	if !filepath.IsAbs(key) || from == to || filepath.Join(from, "nodes", filepath.Base(dir)) != named ||
		filepath.Join(to, "nodes", filepath.Base(dir)) != dir {
		return "", "", false
	}
	here, err := os.Stat(filepath.Join(dir, filepath.Base(key)))
	if err != nil {
		return "", "", false // only the configuration file was copied
	}
	there, err := os.Stat(key)
	return from, to, err != nil || !os.SameFile(here, there)
}

func tlsKeyOf(value reflect.Value) string {
	for value.Kind() == reflect.Pointer && !value.IsNil() {
		value = value.Elem()
	}
	if value.Kind() != reflect.Struct {
		return ""
	}
	for field, sub := range value.Fields() {
		if keyOf(field) == "tls_key" && sub.Kind() == reflect.String {
			return sub.String()
		}
	}
	return ""
}

// eachString replaces every string in a configuration.
func eachString(value reflect.Value, replace func(string) string) {
	switch value.Kind() {
	case reflect.Pointer, reflect.Interface:
		if !value.IsNil() {
			eachString(value.Elem(), replace)
		}
	case reflect.Struct:
		for field, sub := range value.Fields() {
			if field.IsExported() {
				eachString(sub, replace)
			}
		}
	case reflect.Slice, reflect.Array:
		for i := range value.Len() {
			eachString(value.Index(i), replace)
		}
	case reflect.String:
		if value.CanSet() {
			value.SetString(replace(value.String()))
		}
	default:
	}
}
