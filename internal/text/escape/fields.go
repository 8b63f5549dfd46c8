package escape

import (
	"reflect"
	"slices"
	"strings"
)

// Fields returns value with Line applied to every string that its exported fields reach. A report that is formatted
// from the result has only the line breaks of its own layout.
//
// Fields does not modify value. It copies the parts that need escaping, and shares the others.
func Fields[T any](value T) T {
	w := walker{replace: Line, visiting: make(map[pointer]bool)}
	original := reflect.ValueOf(&value).Elem()
	if escaped, changed := w.escape(original); changed {
		original.Set(escaped)
	}
	return value
}

// WithControls returns the distinct strings that contain a control character, among those that Fields would reach.
func WithControls(value any) []string {
	var found []string
	collect := func(text string) string {
		if strings.ContainsFunc(text, IsControl) {
			found = append(found, text)
		}
		return text
	}
	walker{replace: collect, visiting: make(map[pointer]bool)}.escape(reflect.ValueOf(value))
	slices.Sort(found)
	return slices.Compact(found)
}

// A pointer includes its type, because a struct and its first field have the same address.
type pointer struct {
	to      reflect.Type
	address uintptr
}

type walker struct {
	replace  func(string) string
	visiting map[pointer]bool // the pointers that lead to the current value, to stop at a cycle
}

// escape returns an escaped copy of v. If nothing needs escaping, it returns v and false.
func (w walker) escape(v reflect.Value) (_ reflect.Value, changed bool) {
	switch v.Kind() {
	case reflect.String:
		if text := w.replace(v.String()); text != v.String() {
			return reflect.ValueOf(text).Convert(v.Type()), true
		}
	case reflect.Interface:
		if escaped, changed := w.escape(v.Elem()); changed {
			return escaped, true
		}
	case reflect.Pointer:
		return w.escapePointer(v)
	case reflect.Struct:
		return w.escapeStruct(v)
	case reflect.Slice, reflect.Array:
		return w.escapeList(v)
	case reflect.Map:
		return w.escapeMap(v)
	}
	return v, false
}

func (w walker) escapePointer(v reflect.Value) (_ reflect.Value, changed bool) {
	p := pointer{v.Type(), v.Pointer()}
	if w.visiting[p] {
		return v, false
	}
	w.visiting[p] = true
	defer delete(w.visiting, p)

	escaped, changed := w.escape(v.Elem())
	if !changed {
		return v, false
	}
	return clone(escaped, v.Type().Elem()).Addr(), true
}

func (w walker) escapeStruct(v reflect.Value) (_ reflect.Value, changed bool) {
	for i := range v.NumField() {
		if !v.Field(i).CanInterface() { // unexported
			continue
		}
		escaped, differs := w.escape(v.Field(i))
		if !differs {
			continue
		}
		if !changed {
			v = clone(v, v.Type())
			changed = true
		}
		v.Field(i).Set(escaped)
	}
	return v, changed
}

func (w walker) escapeList(v reflect.Value) (_ reflect.Value, changed bool) {
	if v.Type().Elem().Kind() <= reflect.Complex128 { // numbers, such as the bytes of a signal
		return v, false
	}
	for i := range v.Len() {
		escaped, differs := w.escape(v.Index(i))
		if !differs {
			continue
		}
		if !changed {
			v = clone(v, v.Type())
			changed = true
		}
		v.Index(i).Set(escaped)
	}
	return v, changed
}

func (w walker) escapeMap(v reflect.Value) (_ reflect.Value, changed bool) {
	result := reflect.MakeMap(v.Type())
	for key, element := range v.Seq2() {
		key, keyDiffers := w.escape(key)
		element, elementDiffers := w.escape(element)
		result.SetMapIndex(key, element)
		changed = changed || keyDiffers || elementDiffers
	}
	if !changed {
		return v, false
	}
	return result, true
}

// clone returns a shallow copy of v in a new variable of the given type. A slice gets its own elements.
func clone(v reflect.Value, as reflect.Type) reflect.Value {
	if v.Kind() == reflect.Slice {
		v = reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v)
	}
	variable := reflect.New(as).Elem()
	variable.Set(v)
	return variable
}
