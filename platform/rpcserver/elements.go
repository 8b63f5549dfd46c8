package rpcserver

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/lacre-metrology/lacre/core/reason"
)

// maxElements limits the elements of a request. Two bytes on the wire can become more than a hundred in memory. The
// longest list that a method accepts has 100,000 certificates; each method enforces its own limits after decoding.
const maxElements = 101_000

// elementCounter counts the elements of an encoded request without allocating memory. An element is a field, at any
// depth and whether known or not, or a number in a packed list.
type elementCounter struct {
	maxTextBytes int // the limit for one string
	elements     int
	numbers      int // the elements that belong to lists of numbers
}

// count adds the elements of a message of the given type. It stops at the first one that exceeds a limit.
func (c *elementCounter) count(wire []byte, message protoreflect.MessageDescriptor) error {
	fields := message.Fields()
	for len(wire) > 0 {
		number, wireType, length := protowire.ConsumeField(wire)
		if length < 0 {
			return malformed(message, protowire.ParseError(length))
		}
		c.elements++
		if field := fields.ByNumber(number); field != nil {
			if err := c.countField(wire[:length], wireType, field); err != nil {
				return err
			}
		}
		if c.elements > maxElements {
			return reason.New(reason.TooLarge, "the request has more than %d fields and list elements; split it",
				maxElements)
		}
		wire = wire[length:]
	}
	return nil
}

// countField adds the elements inside one well-formed occurrence of a field. wire begins with its tag.
func (c *elementCounter) countField(wire []byte, wireType protowire.Type, field protoreflect.FieldDescriptor) error {
	if wireType != protowire.BytesType {
		if field.IsList() {
			c.numbers++
		}
		return nil
	}
	_, _, tagLength := protowire.ConsumeTag(wire)
	value, _ := protowire.ConsumeBytes(wire[tagLength:])
	switch kind := field.Kind(); {
	case kind == protoreflect.MessageKind:
		return c.count(value, field.Message())
	case kind == protoreflect.StringKind:
		if len(value) > c.maxTextBytes {
			return reason.New(reason.TooLarge, "%s has %d bytes, the limit is %d", field.FullName(), len(value),
				c.maxTextBytes)
		}
	case kind != protoreflect.BytesKind && field.IsList():
		// A packed list may come in many parts, and the decoder copies all earlier numbers for each part.
		c.numbers += packedLength(value, kind)
		c.elements += c.numbers
	}
	return nil
}

// packedLength returns how many numbers of the given kind a packed list contains.
func packedLength(list []byte, kind protoreflect.Kind) int {
	switch kind {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return len(list) / protowire.SizeFixed32()
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return len(list) / protowire.SizeFixed64()
	}
	numbers := 0
	for _, b := range list {
		if b < 0x80 { // the last byte of a varint
			numbers++
		}
	}
	return numbers
}

func malformed(message protoreflect.MessageDescriptor, cause error) error {
	return reason.New(reason.Malformed, "the request is not a valid %s: %v", message.FullName(), cause)
}
