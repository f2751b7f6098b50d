package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/schema"
)

// noSchema as the schema of a part writes it as it is.
const noSchema = "none"

// encodeOptions are the flags of produce for schemas.
type encodeOptions struct {
	registry   cli.RegistryOptions
	key, value schema.Choice
}

func (o *encodeOptions) flags(f *pflag.FlagSet) {
	o.registry.Flags(f, "to write lines of JSON as Avro, Protobuf or JSON Schema records")
	for part, choice := range map[schema.Part]*schema.Choice{schema.Key: &o.key, schema.Value: &o.value} {
		f.StringVar(&choice.Schema, string(part)+"-schema", "", fmt.Sprintf(
			"schema of the %ss: %s, or %s (default: %s if the registry has it)",
			part, schema.ChoiceHelp, noSchema, part.Subject("TOPIC")))
		f.StringVar(&choice.Message, string(part)+"-message", "",
			fmt.Sprintf("Protobuf message of the %ss (default: the schema's first)", part))
	}
}

// complete gives the template its encoders.
func (o *encodeOptions) complete(cmd *cobra.Command, t *recordTemplate) error {
	registry, err := openRegistry(&o.registry)
	if err != nil {
		return err
	}
	chooser := encoderChooser{registry, t.topic, noticesOf(cmd)}
	switch {
	case t.separator != "" || t.key != "":
		t.keyEncoder, err = chooser.choose(cmd.Context(), schema.Key, o.key)
	case o.key != schema.Choice{} && o.key != schema.Choice{Schema: noSchema}:
		err = errors.New("--key-schema and --key-message need keys; give them with -K or -k")
	}
	if err != nil {
		return err
	}
	t.valueEncoder, err = chooser.choose(cmd.Context(), schema.Value, o.value)
	return err
}

// encoderChooser finds the schemas of one topic, and says which it has found.
type encoderChooser struct {
	registry *schema.Registry // may be nil
	topic    string
	notices  *log.Logger
}

// choose returns nil for a part that is written as it is. It uses the topic's subject unasked, because a record without
// a schema stops the consumers of a topic that has one.
func (c encoderChooser) choose(ctx context.Context, part schema.Part, given schema.Choice) (*schema.Encoder, error) {
	unasked := given == schema.Choice{}
	switch {
	case given.Schema == noSchema && given.Message != "":
		return nil, fmt.Errorf("--%s-message needs a schema; remove it, or --%[1]s-schema %s", part, noSchema)
	case given.Schema == noSchema, unasked && c.registry == nil:
		return nil, nil
	case c.registry == nil:
		return nil, fmt.Errorf("--%s-schema and --%[1]s-message need a registry; set --schema-registry", part)
	}
	given.Schema = cmp.Or(given.Schema, part.Subject(c.topic))
	encoder, err := c.registry.Encoder(ctx, given)
	switch {
	case unasked && errors.Is(err, schema.ErrNoSubject):
		c.notices.Printf("the registry has no subject %s, so the %ss are written as they are\n", given.Schema, part)
		return nil, nil
	case err != nil:
		return nil, fmt.Errorf("nothing was written: %w\n--%s-schema names another schema, or %s", err, part, noSchema)
	}
	c.notices.Printf("writing the %ss with %s\n", part, encoder)
	return encoder, nil
}

// encodePart leaves a null as it is, as Confluent's serializers do.
func encodePart(encoder *schema.Encoder, part schema.Part, in line, text []byte) ([]byte, error) {
	if encoder == nil || text == nil {
		return text, nil
	}
	field, err := encoder.Encode(text)
	if err != nil {
		return nil, fmt.Errorf("the %s of line %d: %w", part, in.number, err)
	}
	return field, nil
}
