package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/units"
)

var errNoTenants = errors.New(
	"the broker does not support tenants; upgrade every node to this release, then run weir cluster upgrade")

// tenantLimits has the help of each limit's flag, and whether its value is a size.
var tenantLimits = [len(tenant.Limits{})]struct {
	help string
	size bool
}{
	tenant.ProduceRate: {"SIZE that its clients may send to each broker per second", true},
	tenant.FetchRate:   {"SIZE that its clients may receive from each broker per second", true},
	tenant.RequestRate: {"percent of one core that its requests may take on each broker", false},
	tenant.Partitions:  {"partitions of all its topics and queues", false},
	tenant.Groups:      {"groups on each broker", false},
	tenant.Connections: {"connections to each broker", false},
	tenant.Storage:     {"SIZE of its stored records at which writes are refused", true},
}

func tenantCommand() *cobra.Command {
	var conn cli.ClientOptions
	cmd := &cobra.Command{Use: "tenant", Short: "Give teams their own namespaces and limits"}
	conn.Flags(cmd)
	add := func(sub *cobra.Command, run func(context.Context, *kgo.Client, *cobra.Command, []string) error) {
		sub.RunE = func(sub *cobra.Command, args []string) error {
			return cli.WithClient(sub, &conn, func(ctx context.Context, client *kgo.Client) error {
				return run(ctx, client, sub, args)
			})
		}
		cmd.AddCommand(sub)
	}
	add(withLimits(&cobra.Command{
		Use: "create TENANT", Short: "Create a tenant", Args: cobra.ExactArgs(1),
		Example: "  weir tenant create payments --max-partitions 500 --max-storage 1TiB\n" +
			"  weir tenant add-user payments alice",
	}), createTenant)
	add(withLimits(&cobra.Command{Use: "alter TENANT", Short: "Change a tenant's limits", Args: cobra.ExactArgs(1)}),
		alterTenant)
	add(cli.WithJSON(&cobra.Command{Use: "list", Short: "List tenants", Args: cobra.NoArgs}), listTenants)
	add(cli.WithJSON(&cobra.Command{
		Use: "describe TENANT", Short: "Show a tenant's limits, usage and users", Args: cobra.ExactArgs(1),
	}), describeTenant)
	add(cli.WithJSON(&cobra.Command{
		Use: "usage [TENANT]", Short: "Show your own or another tenant's usage and limits", Args: cobra.MaximumNArgs(1),
	}), showTenantUsage)
	remove := &cobra.Command{
		Use: "delete TENANT", Short: "Delete a tenant and disconnect its clients", Args: cobra.ExactArgs(1),
		Long: "Delete a tenant and disconnect its clients. Its users cannot log in until they are removed from it or " +
			"given to another tenant. Its name cannot be used again.",
	}
	remove.Flags().Bool("delete-data", false, "delete its topics and queues with all their records")
	add(remove, deleteTenant)
	addUser := &cobra.Command{
		Use: "add-user TENANT USER...", Short: "Give users to a tenant", Args: cobra.MinimumNArgs(2),
		Long: "Give users to a tenant, and close their connections. A user is a name of weir user set, or the subject " +
			"of a token or a certificate. It may do everything in the tenant's namespace that no ACL denies.",
	}
	addUser.Flags().Bool("acls-only", false, "let the users do only what ACLs allow")
	add(addUser, addTenantUsers)
	add(&cobra.Command{
		Use: "remove-user TENANT USER...", Short: "Take users from a tenant, and close their connections",
		Args: cobra.MinimumNArgs(2),
	}, removeTenantUsers)
	return cmd
}

func withLimits(cmd *cobra.Command) *cobra.Command {
	for l, limit := range tenantLimits {
		cmd.Flags().String(tenant.Limit(l).Flag(), "", limit.help+"; 0 is no limit")
	}
	return cmd
}

// limitSettings returns the limits whose flags were given.
func limitSettings(cmd *cobra.Command) (settings []metadata.Config, _ error) {
	for l, limit := range tenantLimits {
		flag := cmd.Flags().Lookup(tenant.Limit(l).Flag())
		if !flag.Changed {
			continue
		}
		text := flag.Value.String()
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil && limit.size {
			if n, err = units.Size(text); err != nil {
				return nil, fmt.Errorf("--%s: %w", flag.Name, err)
			}
		}
		if err != nil || n < 0 {
			return nil, fmt.Errorf("--%s %q: give a whole number, or 0 for no limit", flag.Name, text)
		}
		settings = append(settings, metadata.Config{Key: tenant.Limit(l).Key(), Value: cli.Decimal(n)})
	}
	return settings, nil
}

// tenantError returns the error of one resource of a response.
func tenantError(code int16, message *string) error {
	text := *cmp.Or(message, new(string))
	switch {
	case code == 0:
		return nil
	case strings.HasPrefix(text, "unknown resource type") || strings.HasSuffix(text, "can be altered"):
		return errNoTenants
	case code == kerr.ClusterAuthorizationFailed.Code:
		return fmt.Errorf("%w; log in as an operator, who belongs to no tenant", kerr.ClusterAuthorizationFailed)
	case text != "":
		return errors.New(cli.Printable(text))
	}
	return kerr.ErrorForCode(code)
}

func tenantChange(name string, action tenant.Action, settings []metadata.Config) *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: tenant.ResourceType, ResourceName: name}
	for _, s := range append(settings, metadata.Config{Key: tenant.ActionKey, Value: string(action)}) {
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: s.Key, Value: &s.Value})
	}
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = append(req.Resources, resource)
	return req
}

func changeTenant(ctx context.Context, client *kgo.Client, req *kmsg.IncrementalAlterConfigsRequest) error {
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	if len(resp.Resources) != 1 {
		return errNoTenants
	}
	return tenantError(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
}

func createTenant(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	name := args[0]
	settings, err := limitSettings(cmd)
	if err := cmp.Or(err, tenant.CheckName(name)); err != nil {
		return err
	}
	trial := tenantChange(name, tenant.Create, settings)
	trial.ValidateOnly = true // the broker's reasons come first
	err = changeTenant(ctx, client, trial)
	if err == nil {
		err = checkPrefixFree(ctx, kadm.NewClient(client), tenant.NamespaceOf(name))
	}
	if err == nil {
		err = changeTenant(ctx, client, tenantChange(name, tenant.Create, settings))
	}
	if err != nil {
		return fmt.Errorf("create tenant %s: %w", name, err)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "created tenant %s; give it users with weir tenant add-user %s USER\n",
		name, name)
	return err
}

// checkPrefixFree looks for the groups and transactional ids that a new tenant would take over. No single broker knows
// them all.
func checkPrefixFree(ctx context.Context, adm *kadm.Client, n tenant.Namespace) error {
	groups, err := adm.ListGroups(ctx)
	if err != nil {
		return fmt.Errorf("list groups to check the prefix %s: %w; try again when every broker responds", n, err)
	}
	transactions, err := adm.ListTransactions(ctx, nil, nil)
	if err != nil {
		return fmt.Errorf("list transactions to check the prefix %s: %w; try again when every broker responds", n, err)
	}
	names := slices.Concat(groups.Groups(), transactions.TransactionalIDs())
	if i := slices.IndexFunc(names, n.Owns); i >= 0 {
		return fmt.Errorf("the prefix %s is in use by %.260q; choose another name for the tenant", n, names[i])
	}
	return nil
}

func alterTenant(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	settings, err := limitSettings(cmd)
	if err != nil {
		return err
	}
	if len(settings) == 0 {
		return errors.New("nothing to change; give a limit such as --max-partitions")
	}
	if err := changeTenant(ctx, client, tenantChange(args[0], tenant.Alter, settings)); err != nil {
		return fmt.Errorf("alter tenant %s: %w", cli.Printable(args[0]), err)
	}
	_, err = fmt.Fprintf(cmd.OutOrStdout(), "altered tenant %s\n", args[0])
	return err
}

func deleteTenant(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	action := tenant.Delete
	if withData, _ := cmd.Flags().GetBool("delete-data"); withData {
		action = tenant.Purge
	}
	if err := changeTenant(ctx, client, tenantChange(args[0], action, nil)); err != nil {
		return fmt.Errorf("delete tenant %s: %w", cli.Printable(args[0]), err)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "deleted tenant %s\n", args[0])
	return err
}

func addTenantUsers(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	access := tenant.FullAccess
	if restricted, _ := cmd.Flags().GetBool("acls-only"); restricted {
		access = tenant.ACLAccess
	}
	return changeTenantUsers(ctx, client, cmd.OutOrStdout(), args, access, "added user %s to tenant %s\n")
}

func removeTenantUsers(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	return changeTenantUsers(ctx, client, cmd.OutOrStdout(), args, "", "removed user %s from tenant %s\n")
}

// changeTenantUsers takes the tenant and then its users as args.
func changeTenantUsers(
	ctx context.Context, client *kgo.Client, out io.Writer, args []string, access tenant.Access, done string,
) error {
	name := args[0]
	for users := range slices.Chunk(slices.Compact(slices.Sorted(slices.Values(args[1:]))), tenant.UsersPerChange) {
		var settings []metadata.Config
		for _, user := range users {
			settings = append(settings, metadata.Config{Key: tenant.UserKeyPrefix + user, Value: string(access)})
		}
		if err := changeTenant(ctx, client, tenantChange(name, tenant.Alter, settings)); err != nil {
			return fmt.Errorf("change the users of tenant %s: %w", cli.Printable(name), err)
		}
		for _, user := range users {
			if _, err := fmt.Fprintf(out, done, cli.Printable(user), name); err != nil {
				return err
			}
		}
	}
	return nil
}

type tenantRow struct {
	Name        string                   `json:"name"`
	Prefix      string                   `json:"prefix"`
	State       string                   `json:"state"`
	Topics      int64                    `json:"topics"`
	Partitions  int64                    `json:"partitions"`
	StoredBytes int64                    `json:"storedBytes"`
	Limits      map[string]int64         `json:"limits"` // by flag
	Users       map[string]tenant.Access `json:"users"`

	tenant *tenant.Tenant
}

func (r tenantRow) Cells() []string {
	return []string{
		r.Name, r.State, cli.Decimal(len(r.Users)), cli.Decimal(r.Topics), cli.Decimal(r.Partitions),
		units.FormatSize(float64(r.StoredBytes)),
	}
}

func newTenantRow(resource *kmsg.DescribeConfigsResponseResource) tenantRow {
	var settings []metadata.Config
	numbers := map[string]int64{}
	for _, c := range resource.Configs {
		value := *cmp.Or(c.Value, new(string))
		settings = append(settings, metadata.Config{Key: c.Name, Value: value})
		numbers[c.Name], _ = strconv.ParseInt(value, 10, 64) // only numbers are looked up
	}
	t := tenant.Parse(resource.ResourceName, settings)
	row := tenantRow{
		Name: t.Name, Prefix: string(t.Namespace), State: t.State(), Topics: numbers[tenant.TopicsKey],
		Partitions: numbers[tenant.PartitionsKey], StoredBytes: numbers[tenant.StoredBytesKey],
		Limits: map[string]int64{}, Users: map[string]tenant.Access{}, tenant: t,
	}
	for l, value := range t.Limits {
		if value > 0 {
			row.Limits[tenant.Limit(l).Flag()] = value
		}
	}
	for _, m := range t.Members {
		row.Users[m.User] = m.Access
	}
	return row
}

// fetchTenants returns one tenant, or all for the name "".
func fetchTenants(ctx context.Context, client *kgo.Client, name string) (rows []tenantRow, _ error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: tenant.ResourceType, ResourceName: name}}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for i := range resp.Resources {
		r := &resp.Resources[i]
		if err := tenantError(r.ErrorCode, r.ErrorMessage); err != nil {
			return nil, err
		}
		rows = append(rows, newTenantRow(r))
	}
	return rows, nil
}

func listTenants(ctx context.Context, client *kgo.Client, cmd *cobra.Command, _ []string) error {
	rows, err := fetchTenants(ctx, client, "")
	if err != nil {
		return fmt.Errorf("list tenants: %w", err)
	}
	return cli.PrintListing(cmd, "TENANT\tSTATE\tUSERS\tTOPICS\tPARTITIONS\tSTORED", rows)
}

// textRow is a row of a table that has no JSON form.
type textRow []string

func (r textRow) Cells() []string { return r }

func describeTenant(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	if err := tenant.CheckName(args[0]); err != nil {
		return err
	}
	found, err := fetchTenants(ctx, client, args[0])
	if err != nil || len(found) != 1 {
		return fmt.Errorf("describe tenant %s: %w", args[0], cmp.Or(err, errNoTenants))
	}
	r := found[0]
	rows := []textRow{
		{"prefix", r.Prefix}, {"state", r.State},
		{"topics", cli.Decimal(r.Topics)}, {"partitions", cli.Decimal(r.Partitions)},
		{"stored", units.FormatSize(float64(r.StoredBytes))},
	}
	for l, value := range r.tenant.Limits {
		text := cli.Decimal(value)
		if value == 0 {
			text = "no limit"
		} else if tenantLimits[l].size {
			text = units.FormatSize(float64(value))
		}
		rows = append(rows, textRow{tenant.Limit(l).Flag(), text})
	}
	for _, m := range r.tenant.Members {
		rows = append(rows, textRow{"user", fmt.Sprintf("%s (access: %s)", m.User, m.Access)})
	}
	return cli.PrintResult(cmd, r, func(out io.Writer) error { return cli.PrintTable(out, "tenant\t"+r.Name, rows) })
}
