package schema

import (
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

// wireScan walks a Protobuf message before the library decodes it. It charges the values to a budget, for which the
// library has no hook, and counts the fields that the library would drop silently.
type wireScan struct {
	types   *dynamicpb.Types
	room    *budget
	unknown int
}

func (s *wireScan) message(kind protoreflect.MessageDescriptor, data []byte, depth int) error {
	if depth > depthMax {
		return errTooDeep
	}
	cost := containerBytes
	for i := range kind.Fields().Len() { // the JSON has the fields with default values too
		cost += len(kind.Fields().Get(i).Name()) + len(`"":false,`)
	}
	err := s.room.spend(cost)
	if err != nil {
		return err
	}
	var packed anyMessage
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return protowire.ParseError(size)
		}
		content := contentOf(data[:size])
		data = data[size:]
		err := s.field(s.find(kind, number), wireType, content, depth)
		if err != nil {
			return err
		}
		if wireType == protowire.BytesType {
			packed.set(number, content)
		}
	}
	if kind.FullName() != "google.protobuf.Any" {
		return nil
	}
	inner, err := s.types.FindMessageByURL(string(packed.typeURL))
	if err != nil {
		return nil //nolint:nilerr // the conversion to JSON reports it, unless the Any is empty
	}
	err = s.room.spend(len(packed.value))
	if err != nil { // each level copies it
		return err
	}
	return s.message(inner.Descriptor(), packed.value, depth+1)
}

// anyMessage has the fields of a google.protobuf.Any.
type anyMessage struct{ typeURL, value []byte }

func (a *anyMessage) set(number protowire.Number, content []byte) {
	switch number {
	case 1:
		a.typeURL = content
	case 2:
		a.value = content
	}
}

// contentOf returns a valid field without its tags and its length.
func contentOf(field []byte) (content []byte) {
	number, wireType, size := protowire.ConsumeTag(field)
	switch wireType {
	case protowire.BytesType:
		content, _ = protowire.ConsumeBytes(field[size:])
	case protowire.StartGroupType:
		content, _ = protowire.ConsumeGroup(number, field[size:])
	default:
		content = field[size:]
	}
	return content
}

// find returns nil for a field that the schema lacks.
func (s *wireScan) find(kind protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	field := kind.Fields().ByNumber(number)
	if field != nil {
		return field
	}
	extension, err := s.types.FindExtensionByNumber(kind.FullName(), number)
	if err != nil {
		return nil
	}
	return extension.TypeDescriptor()
}

func (s *wireScan) field(field protoreflect.FieldDescriptor, wireType protowire.Type, content []byte, depth int) error {
	switch {
	case field == nil || !accepts(field, wireType):
		s.unknown++
		return nil
	case field.Message() != nil:
		return s.message(field.Message(), content, depth+1)
	}
	values := 1
	if wireType != wireTypeOf(field.Kind()) { // a packed list has at most one value in each byte
		values = len(content)
	}
	return s.room.spend(values*valueBytes + nameBytes(field.Enum(), content))
}

func accepts(field protoreflect.FieldDescriptor, wireType protowire.Type) bool {
	packable := field.IsList() && field.Message() == nil
	return wireType == wireTypeOf(field.Kind()) || packable && wireType == protowire.BytesType
}

func wireTypeOf(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	default:
		return protowire.VarintType
	}
}

// nameBytes returns the length of the names of an enum's numbers, or 0 for a nil enum.
func nameBytes(enum protoreflect.EnumDescriptor, numbers []byte) (bytes int) {
	for enum != nil {
		number, size := protowire.ConsumeVarint(numbers)
		if size < 0 {
			break
		}
		numbers = numbers[size:]
		value := enum.Values().ByNumber(protoreflect.EnumNumber(number))
		if value != nil {
			bytes += len(value.Name())
		}
	}
	return bytes
}
