package state_test

// This file varies each field of a message, and finds the exact values at which the ledger's decision changes.

import (
	"fmt"
	"math/big"
	"regexp"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/state"
)

// A sweep writes the decisions about the variants of one message.
type sweep struct {
	out    *strings.Builder
	decide func() string // judges the message as it is now
	only   []string      // the top-level fields to vary; nil means all except the header
}

var variableWords = regexp.MustCompile(`"[^"]*"|\S*(\d|\.\.)\S*`)

// decision returns an outcome's reason, and enough words of its detail to identify the check.
func decision(o state.Outcome) string {
	if o.Accepted {
		return "accepted"
	}
	words := strings.Fields(variableWords.ReplaceAllString(o.Detail, "_"))
	return fmt.Sprint(o.Reason, " ", strings.Join(words[:min(len(words), 9)], " "))
}

func (s sweep) run(title string, m proto.Message) {
	fmt.Fprintf(s.out, "\n# %s: %s\n", title, s.decide())
	before := proto.Clone(m)
	s.fields("", m.ProtoReflect())
	if !proto.Equal(m, before) {
		panic("the sweep has not restored " + title)
	}
}

func (s sweep) fields(path string, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		name := string(f.Name())
		if path == "" && !slices.Contains(s.only, name) && (s.only != nil || name == "header") {
			continue
		}
		if f.IsList() {
			s.list(path+name, m, f)
			continue
		}
		had := m.Has(f)
		original := m.Get(f)
		s.value(path+name, f, original, func(v protoreflect.Value) { m.Set(f, v) })
		if f.Message() != nil {
			s.toggle(path+name, m, f)
		}
		m.Clear(f)
		if had {
			m.Set(f, original)
		}
	}
}

// toggle removes a nested message, or adds an empty one.
func (s sweep) toggle(path string, m protoreflect.Message, f protoreflect.FieldDescriptor) {
	if m.Has(f) {
		m.Clear(f)
	} else {
		m.Mutable(f)
	}
	fmt.Fprintf(s.out, "%s present=%t: %s\n", path, m.Has(f), s.decide())
}

// list varies a list's last element, and then its length by repeating that element. It leaves the list as it was.
func (s sweep) list(path string, m protoreflect.Message, f protoreflect.FieldDescriptor) {
	list := m.Mutable(f).List()
	length := list.Len()
	elements := []protoreflect.Value{list.NewElement()}
	for i := range length {
		elements = append(elements[:i], list.Get(i))
	}
	resize := func(n *big.Int) {
		list.Truncate(0)
		for i := range int(n.Int64()) {
			list.Append(elements[min(i, len(elements)-1)])
		}
	}
	if last := length - 1; last >= 0 {
		s.value(path+"[last]", f, elements[last], func(v protoreflect.Value) { list.Set(last, v) })
	}
	longest := int64(1100)
	if f.Message() != nil { // messages take longer to encode, and have lower limits
		longest = 260
	}
	s.axis("len("+path+")", numbers(0, int64(length), longest), resize)
	resize(big.NewInt(int64(length)))
}

func (s sweep) value(path string, f protoreflect.FieldDescriptor, v protoreflect.Value, set func(protoreflect.Value)) {
	assign := func(x any) { set(protoreflect.ValueOf(x)) }
	switch x := v.Interface().(type) {
	case protoreflect.Message:
		if x.IsValid() {
			s.fields(path+".", x)
		}
	case bool:
		s.axis(path, numbers(0, 1), func(n *big.Int) { assign(n.Sign() > 0) })
	case protoreflect.EnumNumber:
		all := numbers(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15)[:f.Enum().Values().Len()]
		s.axis(path, all, func(n *big.Int) { assign(protoreflect.EnumNumber(n.Int64())) })
	case int32:
		s.axis(path, numbers(-1<<31, 0, int64(x), 1<<31-1), func(n *big.Int) { assign(int32(n.Int64())) })
	case uint32:
		s.axis(path, numbers(0, int64(x), 1<<32-1), func(n *big.Int) { assign(uint32(n.Int64())) })
	case int64:
		s.axis(path, numbers(-1<<63, 0, x, 1<<63-1), func(n *big.Int) { assign(n.Int64()) })
	case uint64:
		points := append(numbers(0, int64(x)), new(big.Int).SetUint64(1<<64-1))
		s.axis(path, points, func(n *big.Int) { assign(n.Uint64()) })
	case string:
		s.text(path, x, func(text string) { assign(text) })
	case []byte:
		s.text(path, string(x), func(text string) { assign([]byte(text)) })
	}
}

// text tries other texts of every length, and one that differs in the last bit.
func (s sweep) text(path, original string, set func(string)) {
	s.axis("len("+path+")", numbers(0, 1, 32, 5000), func(n *big.Int) { set(strings.Repeat("7", int(n.Int64()))) })
	if changed := []byte(original); len(changed) > 0 {
		changed[len(changed)-1] ^= 1
		set(string(changed))
		fmt.Fprintf(s.out, "%s changed: %s\n", path, s.decide())
	}
}

func numbers(list ...int64) (points []*big.Int) {
	slices.Sort(list)
	for _, n := range slices.Compact(list) {
		points = append(points, big.NewInt(n))
	}
	return points
}

// axis writes the decision at the first point. It then bisects between adjacent points whose decisions differ, and
// writes each number from which another decision applies.
func (s sweep) axis(name string, points []*big.Int, set func(*big.Int)) {
	known := map[string]string{}
	at := func(n *big.Int) string {
		if known[n.String()] == "" {
			set(n)
			known[n.String()] = s.decide()
		}
		return known[n.String()]
	}
	one := big.NewInt(1)
	var bisect func(low, high *big.Int, depth int)
	bisect = func(low, high *big.Int, depth int) {
		if at(low) == at(high) {
			return
		}
		middle := new(big.Int).Add(low, one) // most changes are next to a point
		switch {
		case middle.Cmp(high) == 0:
			fmt.Fprintf(s.out, "  from %v: %s\n", high, at(high))
			return
		case depth == 1:
			middle.Sub(high, one)
		case depth > 1:
			middle.Rsh(middle.Add(low, high), 1)
		}
		bisect(low, middle, depth+1)
		bisect(middle, high, depth+1)
	}
	fmt.Fprintf(s.out, "%s: %s\n", name, at(points[0]))
	for i := range points[1:] {
		bisect(points[i], points[i+1], 0)
	}
}
