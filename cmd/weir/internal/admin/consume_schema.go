package admin

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/schema"
)

const (
	schemaFieldBytesMax = 16 << 20
	// reasonsMax bounds the notes on standard error. With --json, every record has its own.
	reasonsMax = 20
)

// openRegistry returns nil if the command has no registry.
func openRegistry(o *cli.RegistryOptions) (*schema.Registry, error) {
	err := o.ReadEnvironment()
	if err != nil {
		return nil, err
	}
	return o.Open(schemaFieldBytesMax, nil)
}

// noticesOf writes to standard error. It escapes the text, which may come from a record or a schema.
func noticesOf(cmd *cobra.Command) *log.Logger {
	return log.New(cli.EscapingWriter{Writer: cmd.ErrOrStderr()}, "", 0)
}

// decodeOptions are the flags of consume for schemas.
type decodeOptions struct {
	registry cli.RegistryOptions
	parts    []string
}

func (o *decodeOptions) flags(f *pflag.FlagSet) {
	o.registry.Flags(f, "to print Avro, Protobuf and JSON Schema records as JSON")
	f.StringSliceVar(&o.parts, "decode", []string{string(schema.Key), string(schema.Value)},
		"the `parts` of a record that --schema-registry decodes")
}

func (o *decodeOptions) open(cmd *cobra.Command) (*recordDecoder, error) {
	for _, part := range o.parts {
		if part != string(schema.Key) && part != string(schema.Value) {
			return nil, fmt.Errorf("--decode %q: must be key, value, or key,value", part)
		}
	}
	registry, err := openRegistry(&o.registry)
	if err != nil {
		return nil, err
	}
	if registry == nil && cmd.Flags().Changed("decode") {
		return nil, errors.New("--decode needs a registry; set --schema-registry")
	}
	return &recordDecoder{
		registry: registry, parts: o.parts, notices: noticesOf(cmd),
		hint: !cmd.Flags().Changed("schema-registry"), said: map[string]bool{},
	}, nil
}

// shownRecord is a record in which JSON has replaced the parts that were decoded.
type shownRecord struct {
	*kgo.Record
	keySchema, valueSchema *schema.Info // nil if the part names no schema
}

// recordDecoder decodes the records of one run, and says which it could not.
type recordDecoder struct {
	registry *schema.Registry // nil decodes nothing
	parts    []string
	notices  *log.Logger
	hint     bool // the user may not know of --schema-registry

	said      map[string]bool
	undecoded int64 // keys and values
	outage    error // the first failure of the registry itself
}

func (d *recordDecoder) decode(ctx context.Context, r *kgo.Record) shownRecord {
	if d.registry == nil {
		if d.hint && schema.Names(r.Value, schemaHeader(r, schema.Value)) {
			d.hint = false
			d.notices.Println("the values seem to name a schema; set --schema-registry to decode them")
		}
		return shownRecord{Record: r}
	}
	shown := shownRecord{Record: new(*r)}
	shown.Key, shown.keySchema = d.decodePart(ctx, r, schema.Key, r.Key)
	shown.Value, shown.valueSchema = d.decodePart(ctx, r, schema.Value, r.Value)
	return shown
}

func schemaHeader(r *kgo.Record, part schema.Part) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == part.Header() {
			return h.Value
		}
	}
	return nil
}

func (d *recordDecoder) decodePart(
	ctx context.Context, r *kgo.Record, part schema.Part, field []byte,
) ([]byte, *schema.Info) {
	if !slices.Contains(d.parts, string(part)) {
		return field, nil
	}
	decoded := d.registry.Decode(ctx, field, schemaHeader(r, part))
	switch {
	case decoded == nil:
		return field, nil
	case ctx.Err() != nil: // the record is not printed
	case decoded.Err != nil:
		d.undecoded++
		if d.outage == nil && errors.Is(decoded.Err, schema.ErrUnavailable) {
			d.outage = decoded.Err
		}
		d.say(r, fmt.Sprintf("the %s is not decoded: %v", part, decoded.Err))
		return field, &decoded.Info
	case decoded.UnknownFields > 0:
		d.say(r, fmt.Sprintf("the %s has fields that its schema does not give %s, and they are left out",
			part, decoded.Message))
	}
	return decoded.JSON, &decoded.Info
}

// say prints each note once, with the first record to which it applies.
func (d *recordDecoder) say(r *kgo.Record, note string) {
	if d.said[note] || len(d.said) == reasonsMax {
		return
	}
	d.said[note] = true
	d.notices.Printf("partition %d, offset %d: %s\n", r.Partition, r.Offset, note)
}

// finish sums up a run. It fails if the registry did, because the same command would then print more at another time.
func (d *recordDecoder) finish() error {
	if d.undecoded == 0 {
		return nil
	}
	summary := cli.Count(d.undecoded, "key or value was", "keys or values were") + " printed as bytes"
	if d.outage != nil {
		return fmt.Errorf("%s: %w", summary, d.outage)
	}
	d.notices.Println(summary + "; --json gives the reason for each")
	return nil
}
