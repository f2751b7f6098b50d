package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/units"
)

// quotaKeys are Kafka's names of the quotas. Their flags have hyphens.
var quotaKeys = []string{quotaProduce, quotaConsume, quotaRequest}

const (
	quotaProduce = "producer_byte_rate"
	quotaConsume = "consumer_byte_rate"
	quotaRequest = "request_percentage"

	quotaUser     = "user"
	quotaClientID = "client-id"
)

func quotaFlag(key string) string { return strings.ReplaceAll(key, "_", "-") }

func quotaCommand() *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{
		Use: "quota", Short: "Set, list and delete client quotas",
		Long: `A quota limits a user, a client id, or a user with one client id, on each broker.
--principal names that user; --user is the one who logs in.`,
		Example: `  weir quota set --principal alice --producer-byte-rate 1MiB --consumer-byte-rate 2MiB
  weir quota set --default-client-id --request-percentage 50
  weir quota delete --principal alice consumer-byte-rate`,
	}
	conn.Flags(cmd)
	f := cmd.PersistentFlags()
	f.String("principal", "", "user, such as alice or User:alice")
	f.Bool("default-principal", false, "each user without a quota of its own")
	f.String("client-id", "", "client id")
	f.Bool("default-client-id", false, "each client id without a quota of its own")
	add := func(sub *cobra.Command, run func(context.Context, quotaCall) (kadm.DescribedClientQuotas, error)) {
		sub.RunE = func(sub *cobra.Command, args []string) error {
			entity, err := quotaEntity(sub.Flags(), sub.Name() != "list")
			if err != nil {
				return err
			}
			return cli.WithAdmin(sub, &conn, func(ctx context.Context, adm *kadm.Client) error {
				quotas, err := run(ctx, quotaCall{adm, entity, sub.Flags(), args})
				if err != nil {
					return fmt.Errorf("%s quotas: %w", sub.Name(), err)
				}
				return printQuotas(sub, quotas)
			})
		}
		cmd.AddCommand(cli.WithJSON(sub))
	}
	set := &cobra.Command{Use: "set", Short: "Set quotas, and keep the entity's others", Args: cobra.NoArgs}
	set.Flags().String(quotaFlag(quotaProduce), "", "`SIZE` that it may produce to each broker per second")
	set.Flags().String(quotaFlag(quotaConsume), "", "`SIZE` that it may fetch from each broker per second")
	set.Flags().String(quotaFlag(quotaRequest), "", "`PERCENT` of one core that its requests may take on each broker")
	add(set, setQuotas)
	add(&cobra.Command{
		Use: "list", Aliases: []string{"describe"}, Short: "List the quotas that match the flags", Args: cobra.NoArgs,
	}, func(ctx context.Context, c quotaCall) (kadm.DescribedClientQuotas, error) {
		return c.describe(ctx, false)
	})
	add(&cobra.Command{Use: "delete [QUOTA...]", Short: "Delete the named quotas of an entity, or all"}, deleteQuotas)
	return cmd
}

func quotaEntity(f *pflag.FlagSet, required bool) (entity kadm.ClientQuotaEntity, _ error) {
	for _, part := range []struct{ flag, kind string }{{"principal", quotaUser}, {"client-id", quotaClientID}} {
		name := f.Lookup(part.flag).Value.String()
		if part.kind == quotaUser {
			name = strings.TrimPrefix(name, "User:")
		}
		isDefault := f.Lookup("default-"+part.flag).Value.String() == "true"
		switch {
		case isDefault && f.Changed(part.flag):
			return nil, fmt.Errorf("--%s and --default-%[1]s are mutually exclusive", part.flag)
		case isDefault:
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: part.kind})
		case !f.Changed(part.flag):
		case name == "", name == "*" && required && part.kind == quotaUser: // unlike in ACLs, * would match nobody
			return nil, fmt.Errorf("--%s needs a name; for all, use --default-%[1]s", part.flag)
		default:
			entity = append(entity, kadm.ClientQuotaEntityComponent{Type: part.kind, Name: &name})
		}
	}
	if required && len(entity) == 0 {
		return nil, errors.New("specify --principal, --client-id, --default-principal or --default-client-id; " +
			"--user only logs in")
	}
	return entity, nil
}

// quotaCall is one run of a subcommand.
type quotaCall struct {
	adm    *kadm.Client
	entity kadm.ClientQuotaEntity
	flags  *pflag.FlagSet
	args   []string
}

// describe returns the quotas of the entity and, unless exact, of those that have further parts.
func (c quotaCall) describe(ctx context.Context, exact bool) (kadm.DescribedClientQuotas, error) {
	var filter []kadm.DescribeClientQuotaComponent
	for _, part := range c.entity {
		match := kmsg.QuotasMatchTypeExact
		if part.Name == nil {
			match = kmsg.QuotasMatchTypeDefault
		}
		filter = append(filter, kadm.DescribeClientQuotaComponent{Type: part.Type, MatchName: part.Name, MatchType: match})
	}
	return c.adm.DescribeClientQuotas(ctx, exact, filter)
}

// alter sets or removes values, and returns them.
func (c quotaCall) alter(
	ctx context.Context, values kadm.ClientQuotaValues, remove bool,
) (kadm.DescribedClientQuotas, error) {
	entry := kadm.AlterClientQuotaEntry{Entity: c.entity}
	for _, v := range values {
		entry.Ops = append(entry.Ops, kadm.AlterClientQuotaOp{Key: v.Key, Value: v.Value, Remove: remove})
	}
	results, err := c.adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{entry})
	for _, r := range results {
		err = cmp.Or(err, cli.KafkaError(r.Err, r.ErrMessage))
	}
	return kadm.DescribedClientQuotas{{Entity: c.entity, Values: values}}, err
}

func setQuotas(ctx context.Context, c quotaCall) (kadm.DescribedClientQuotas, error) {
	var values kadm.ClientQuotaValues
	for _, key := range quotaKeys {
		flag := c.flags.Lookup(quotaFlag(key))
		if !flag.Changed {
			continue
		}
		value, err := parseQuota(key, flag.Value.String())
		if err != nil {
			return nil, fmt.Errorf("--%s %q: %w", flag.Name, flag.Value, err)
		}
		values = append(values, kadm.ClientQuotaValue{Key: key, Value: value})
	}
	if len(values) == 0 {
		return nil, errors.New("specify --producer-byte-rate, --consumer-byte-rate or --request-percentage")
	}
	return c.alter(ctx, values, false)
}

func parseQuota(key, text string) (float64, error) {
	if key != quotaRequest {
		size, err := units.Size(strings.TrimSuffix(text, "/s"))
		return float64(size), err
	}
	percent, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
	if err != nil {
		return 0, errors.New("expected a number, such as 50")
	}
	return percent, nil
}

func deleteQuotas(ctx context.Context, c quotaCall) (kadm.DescribedClientQuotas, error) {
	var keys []string
	for _, arg := range c.args {
		key := strings.ReplaceAll(arg, "-", "_")
		if !slices.Contains(quotaKeys, key) {
			return nil, fmt.Errorf("unknown quota %q; the quotas are %s", arg, quotaFlag(strings.Join(quotaKeys, ", ")))
		}
		keys = append(keys, key)
	}
	found, err := c.describe(ctx, true)
	if err != nil {
		return nil, err
	}
	var values kadm.ClientQuotaValues
	for _, quota := range found {
		for _, v := range quota.Values {
			if len(keys) == 0 || slices.Contains(keys, v.Key) {
				values = append(values, v)
			}
		}
	}
	if len(values) == 0 {
		return nil, errors.New("no such quota; see weir quota list")
	}
	return c.alter(ctx, values, true)
}

// quotaRow is one quota of one entity. An entity without a user or a client id has neither field of that part.
type quotaRow struct {
	User            string  `json:"user,omitempty"`
	DefaultUser     bool    `json:"defaultUser,omitempty"`
	ClientID        string  `json:"clientId,omitempty"`
	DefaultClientID bool    `json:"defaultClientId,omitempty"`
	Quota           string  `json:"quota"`
	Value           float64 `json:"value"`
}

func (r quotaRow) Cells() []string {
	part := func(name string, isDefault bool) string {
		if isDefault {
			return "<default>"
		}
		return cmp.Or(name, "-")
	}
	value := strconv.FormatFloat(r.Value, 'f', -1, 64)
	if r.Quota != quotaRequest && r.Value < math.MaxInt64 {
		value = cli.ByteSize(r.Value).String()
	}
	return []string{part(r.User, r.DefaultUser), part(r.ClientID, r.DefaultClientID), r.Quota, value}
}

func printQuotas(cmd *cobra.Command, quotas kadm.DescribedClientQuotas) error {
	var rows []quotaRow
	for _, quota := range quotas {
		var row quotaRow
		for _, part := range quota.Entity {
			name := *cmp.Or(part.Name, new(string))
			switch part.Type {
			case quotaUser:
				row.User, row.DefaultUser = name, part.Name == nil
			case quotaClientID:
				row.ClientID, row.DefaultClientID = name, part.Name == nil
			}
		}
		for _, v := range quota.Values {
			row.Quota, row.Value = v.Key, v.Value
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b quotaRow) int { return slices.Compare(a.Cells(), b.Cells()) })
	return cli.PrintListing(cmd, "USER\tCLIENT ID\tQUOTA\tVALUE", rows)
}
