package diagnose

import "fmt"

// A Function identifies a function of a module.
type Function struct {
	Index int    `json:"index"`
	Name  string `json:"name,omitempty"`
}

func functionAt(index int, names []string) Function {
	f := Function{Index: index}
	if index < len(names) {
		f.Name = names[index]
	}
	return f
}

// String returns the quoted name, or the index of a function without a name.
func (f Function) String() string {
	if f.Name == "" {
		return fmt.Sprintf("function %d", f.Index)
	}
	return quoted(f.Name)
}

// quoted shortens and quotes a name from a user's file, so that it stays on one line.
func quoted(name string) string { return fmt.Sprintf("%.100q", name) }
