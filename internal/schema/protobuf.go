package schema

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
)

type protobufCodec struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types
	// declaresEntries is set if the schema spells out the message for the entries of each map, as a descriptor does.
	declaresEntries bool
}

func (c *protobufCodec) decode(f frame, room *budget, info *Info) ([]byte, error) {
	var indexes []int
	var err error
	if f.inHeader {
		indexes, _, err = framing.DecodeIndex(f.rest, depthMax)
	} else {
		indexes, f.payload, err = framing.DecodeIndex(f.payload, depthMax)
	}
	if err != nil {
		return nil, errors.New("the indexes of its message are malformed")
	}
	kind := c.messageAt(indexes)
	if kind == nil {
		return nil, fmt.Errorf("it has no message at the indexes %v", indexes)
	}
	info.Message = string(kind.FullName())
	scan := wireScan{types: c.types, room: room}
	err = scan.message(kind, f.payload, 1)
	if err != nil {
		return nil, err
	}
	message := dynamicpb.NewMessage(kind)
	err = proto.UnmarshalOptions{Resolver: c.types}.Unmarshal(f.payload, message)
	if err != nil {
		return nil, err
	}
	text, err := protojson.MarshalOptions{Resolver: c.types, UseProtoNames: true, EmitDefaultValues: true}.Marshal(message)
	if err != nil {
		return nil, err
	}
	info.UnknownFields = scan.unknown
	return compact(text) // the library varies its spaces on purpose
}

// declared leaves out the messages that the compiler has added for maps, which the indexes of a message do not count.
func (c *protobufCodec) declared(list protoreflect.MessageDescriptors) (messages []protoreflect.MessageDescriptor) {
	for i := range list.Len() {
		if c.declaresEntries || !list.Get(i).IsMapEntry() {
			messages = append(messages, list.Get(i))
		}
	}
	return messages
}

// messageAt returns nil if the file has no such message.
func (c *protobufCodec) messageAt(indexes []int) (message protoreflect.MessageDescriptor) {
	list := c.file.Messages()
	for _, index := range indexes {
		messages := c.declared(list)
		switch {
		case index < 0 || index >= list.Len():
			return nil
		case index < len(messages):
			message = messages[index]
		default: // the serializer had a descriptor, which the registry has turned into source
			message = list.Get(index)
		}
		list = message.Messages()
	}
	return message
}

// indexedMessage is a message with its place in the file.
type indexedMessage struct {
	protoreflect.MessageDescriptor
	indexes []int
}

func (c *protobufCodec) all(list protoreflect.MessageDescriptors, parent []int) (all []indexedMessage) {
	for i, message := range c.declared(list) {
		if message.IsMapEntry() {
			continue
		}
		indexes := append(slices.Clone(parent), i)
		all = append(all, indexedMessage{message, indexes})
		all = append(all, c.all(message.Messages(), indexes)...)
	}
	return all
}

// findMessage takes a name with or without the file's package, or none for the first message.
func (c *protobufCodec) findMessage(name string) (indexedMessage, error) {
	var names []string
	for _, message := range c.all(c.file.Messages(), nil) {
		full := string(message.FullName())
		if name == "" || full == name || full == string(c.file.Package())+"."+name {
			return message, nil
		}
		names = append(names, full)
	}
	if len(names) == 0 {
		return indexedMessage{}, errors.New("it declares no message")
	}
	return indexedMessage{}, fmt.Errorf("it has no message %.200q; choose one of %.400s", name, strings.Join(names, ", "))
}

// useProtobuf returns the indexes of the message.
func (e *Encoder) useProtobuf(ctx context.Context, s *source, name string) ([]int, error) {
	c, err := compileProtobuf(ctx, s)
	if err != nil {
		return nil, invalidSchema(err)
	}
	kind, err := c.findMessage(name)
	if err != nil {
		return nil, err
	}
	e.Message = string(kind.FullName())
	e.encode = func(out, text []byte) ([]byte, error) {
		message := dynamicpb.NewMessage(kind.MessageDescriptor)
		err := protojson.UnmarshalOptions{Resolver: c.types}.Unmarshal(text, message)
		if err != nil {
			return nil, err
		}
		// Equal keys must give equal bytes, to reach the same partition.
		return proto.MarshalOptions{Deterministic: true}.MarshalAppend(out, message)
	}
	return kind.indexes, nil
}
