package schema

import (
	"cmp"
	"context"
	"embed"
	"encoding/base64"
	"errors"
	"regexp"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	// These register the files of google/type, which Confluent's serializers import without a reference.
	_ "google.golang.org/genproto/googleapis/type/calendarperiod"
	_ "google.golang.org/genproto/googleapis/type/color"
	_ "google.golang.org/genproto/googleapis/type/date"
	_ "google.golang.org/genproto/googleapis/type/datetime"
	_ "google.golang.org/genproto/googleapis/type/dayofweek"
	_ "google.golang.org/genproto/googleapis/type/decimal"
	_ "google.golang.org/genproto/googleapis/type/expr"
	_ "google.golang.org/genproto/googleapis/type/fraction"
	_ "google.golang.org/genproto/googleapis/type/interval"
	_ "google.golang.org/genproto/googleapis/type/latlng"
	_ "google.golang.org/genproto/googleapis/type/money"
	_ "google.golang.org/genproto/googleapis/type/month"
	_ "google.golang.org/genproto/googleapis/type/phone_number"
	_ "google.golang.org/genproto/googleapis/type/postaladdress"
	_ "google.golang.org/genproto/googleapis/type/quaternion"
	_ "google.golang.org/genproto/googleapis/type/timeofday"
)

// confluentFiles declare the other types that those serializers import without a reference.
//
//go:embed confluent
var confluentFiles embed.FS

// rootFile is the name of the schema itself, which the registry does not record.
const rootFile = "(schema).proto"

var mapSyntax = regexp.MustCompile(`\bmap\s*<`)

func compileProtobuf(ctx context.Context, s *source) (*protobufCodec, error) {
	texts := map[string]string{rootFile: s.Schema.Schema}
	for _, i := range s.imports {
		texts[i.name] = i.text
	}
	find := protocompile.ResolverFunc(func(name string) (protocompile.SearchResult, error) {
		text, found := texts[name]
		if !found {
			return findBuiltIn(name)
		}
		file, err := parseProtobuf(name, text)
		return protocompile.SearchResult{Proto: file}, err
	})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(find), MaxParallelism: 1}
	compiled, err := compiler.Compile(ctx, rootFile)
	if err != nil {
		return nil, err
	}
	var files protoregistry.Files
	err = register(&files, compiled[0])
	if err != nil {
		return nil, err
	}
	hasMapSyntax := mapSyntax.MatchString(s.Schema.Schema)
	return &protobufCodec{file: compiled[0], types: dynamicpb.NewTypes(&files), declaresEntries: !hasMapSyntax}, nil
}

func findBuiltIn(name string) (protocompile.SearchResult, error) {
	if strings.HasPrefix(name, "google/type/") {
		file, err := protoregistry.GlobalFiles.FindFileByPath(name)
		return protocompile.SearchResult{Desc: file}, err
	}
	file, err := confluentFiles.Open(name)
	if err != nil {
		return protocompile.SearchResult{}, errors.New(name + " is not among the schema's references in the registry")
	}
	return protocompile.SearchResult{Source: file}, nil
}

// parseProtobuf takes a file's source, or its descriptor in base64, which is what some serializers register.
func parseProtobuf(name, text string) (*descriptorpb.FileDescriptorProto, error) {
	raw, err := base64.StdEncoding.DecodeString(text)
	if err == nil {
		file := &descriptorpb.FileDescriptorProto{}
		err = proto.Unmarshal(raw, file)
		file.Name = &name
		addJSONNames(file.MessageType)
		return file, err
	}
	problems := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), problems)
	if err != nil {
		return nil, err
	}
	// Do not validate: registries print a map as a message with the option map_entry, which a source file may not have.
	result, err := parser.ResultFromAST(tree, false, problems)
	if err != nil {
		return nil, err
	}
	return result.FileDescriptorProto(), nil
}

var underscores = regexp.MustCompile(`_+.?`)

// addJSONNames gives fields their default names in JSON, which the compiler expects and Python's descriptors omit.
func addJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, message := range messages {
		addJSONNames(message.NestedType)
		for _, field := range message.Field {
			camelCase := underscores.ReplaceAllStringFunc(field.GetName(), func(match string) string {
				return strings.ToUpper(strings.TrimLeft(match, "_"))
			})
			field.JsonName = cmp.Or(field.JsonName, &camelCase)
		}
	}
}

// register adds a file and all that it imports, so that an Any or an extension may be of any of their types.
func register(files *protoregistry.Files, file protoreflect.FileDescriptor) error {
	_, err := files.FindFileByPath(file.Path())
	if err == nil {
		return nil
	}
	for i := range file.Imports().Len() {
		err := register(files, file.Imports().Get(i).FileDescriptor)
		if err != nil {
			return err
		}
	}
	return files.RegisterFile(file)
}
