package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// aclFlags describe the ACLs to create, or select those to list or delete.
type aclFlags struct {
	principal, host               string
	operations                    []string
	topic, group, transactionalID string
	cluster, prefixed, deny       bool
}

type aclRow struct {
	Principal    string `json:"principal"`
	Host         string `json:"host"`
	Permission   string `json:"permission"`
	Operation    string `json:"operation"`
	ResourceType string `json:"resourceType"`
	PatternType  string `json:"patternType"`
	Name         string `json:"name"`
}

func (r aclRow) Cells() []string {
	return []string{r.Principal, r.Host, r.Permission, r.Operation, r.ResourceType, r.PatternType, r.Name}
}

// aclBinding is one ACL. As a filter, its zero fields match everything.
type aclBinding = kmsg.CreateACLsRequestCreation

func aclCommand() *cobra.Command {
	var conn cli.ClientOptions
	var f aclFlags
	cmd := &cobra.Command{
		Use: "acl", Short: "Create, list and delete ACLs",
		Example: "  weir acl create --principal alice --operation read,write --topic orders\n" +
			"  weir acl create --principal alice --operation read --group billing- --prefixed",
	}
	conn.Flags(cmd)
	flags := cmd.PersistentFlags()
	flags.StringVar(&f.principal, "principal", "", "principal, such as User:alice or just alice")
	flags.StringVar(&f.host, "host", "", "client IP address (default: any)")
	flags.StringSliceVar(&f.operations, "operation", nil, aclOperations)
	flags.StringVar(&f.topic, "topic", "", "topic name, or * for all")
	flags.StringVar(&f.group, "group", "", "group id, or * for all")
	flags.StringVar(&f.transactionalID, "transactional-id", "", "transactional id, or * for all")
	flags.BoolVar(&f.cluster, "cluster", false, "the cluster resource")
	flags.BoolVar(&f.prefixed, "prefixed", false, "the names are prefixes")
	flags.BoolVar(&f.deny, "deny", false, "deny instead of allow")
	add := func(use, short string, run func(context.Context, *kgo.Client, []aclBinding) ([]aclBinding, error)) {
		cmd.AddCommand(cli.WithJSON(&cobra.Command{
			Use: use, Short: short, Args: cobra.NoArgs,
			RunE: func(cmd *cobra.Command, _ []string) error {
				bindings, err := f.bindings()
				if err != nil {
					return err
				}
				return cli.WithClient(cmd, &conn, func(ctx context.Context, client *kgo.Client) error {
					affected, err := run(ctx, client, bindings)
					if err != nil {
						return fmt.Errorf("%s ACLs: %w", use, err)
					}
					if use == "create" {
						noteLikelySlips(ctx, cmd, client, conn.User, affected)
					}
					return printACLs(cmd, affected)
				})
			},
		}))
	}
	add("create", "Create one ACL for each resource and operation", CreateACLs)
	add("list", "List the ACLs that match the flags", ListACLs)
	add("delete", "Delete the ACLs that create makes with the same flags, or with only --principal all of its ACLs",
		DeleteACLs)
	return cmd
}

const aclOperations = "all, read, write, create, delete, alter, describe, describe-configs, alter-configs, " +
	"cluster-action or idempotent-write"

// bindings returns every combination of the resources and operations.
func (f *aclFlags) bindings() ([]aclBinding, error) {
	common := aclBinding{Principal: f.principal, Host: f.host}
	if f.principal != "" && !strings.Contains(f.principal, ":") {
		common.Principal = userPrefix + f.principal
	}
	if f.deny {
		common.PermissionType = kmsg.ACLPermissionTypeDeny
	}
	if f.prefixed {
		common.ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
	}
	var resources []aclBinding
	addResource := func(kind kmsg.ACLResourceType, name string) {
		if name != "" {
			b := common
			b.ResourceType, b.ResourceName = kind, name
			resources = append(resources, b)
		}
	}
	addResource(kmsg.ACLResourceTypeTopic, f.topic)
	addResource(kmsg.ACLResourceTypeGroup, f.group)
	addResource(kmsg.ACLResourceTypeTransactionalId, f.transactionalID)
	if f.cluster {
		addResource(kmsg.ACLResourceTypeCluster, "kafka-cluster")
	}
	if len(resources) == 0 {
		resources = append(resources, common)
	}
	if len(f.operations) == 0 {
		return resources, nil
	}
	var all []aclBinding
	for _, name := range f.operations {
		operation, err := kmsg.ParseACLOperation(name)
		if err != nil {
			return nil, fmt.Errorf("--operation %q: must be %s", name, aclOperations)
		}
		for _, b := range resources {
			b.Operation = operation
			all = append(all, b)
		}
	}
	return all, nil
}

// completeACLs fills in the defaults of ACLs to create or delete.
func completeACLs(bindings []aclBinding) error {
	for i := range bindings {
		b := &bindings[i]
		if b.Principal == "" || b.Operation == 0 || b.ResourceType == 0 {
			return errors.New("specify --principal, --operation, and --topic, --group, --transactional-id or --cluster")
		}
		b.Host, b.PermissionType = cmp.Or(b.Host, "*"), cmp.Or(b.PermissionType, kmsg.ACLPermissionTypeAllow)
		b.ResourcePatternType = cmp.Or(b.ResourcePatternType, kmsg.ACLResourcePatternTypeLiteral)
	}
	return nil
}

func responseError(code int16, message *string) error {
	if message == nil {
		return kerr.ErrorForCode(code)
	}
	return cli.KafkaError(kerr.ErrorForCode(code), *message)
}

func CreateACLs(ctx context.Context, client *kgo.Client, bindings []aclBinding) ([]aclBinding, error) {
	if err := completeACLs(bindings); err != nil {
		return nil, err
	}
	resp, err := (&kmsg.CreateACLsRequest{Creations: bindings}).RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for _, r := range resp.Results {
		err = cmp.Or(err, responseError(r.ErrorCode, r.ErrorMessage))
	}
	return bindings, err
}

func namesOnlyAPrincipal(filters []aclBinding) bool {
	return len(filters) == 1 && filters[0].Principal != "" &&
		reflect.DeepEqual(filters[0], aclBinding{Principal: filters[0].Principal})
}

func DeleteACLs(ctx context.Context, client *kgo.Client, bindings []aclBinding) (deleted []aclBinding, err error) {
	if namesOnlyAPrincipal(bindings) {
		bindings, err = ListACLs(ctx, client, bindings)
	} else {
		err = completeACLs(bindings)
	}
	if err != nil {
		return nil, err
	}
	req := kmsg.NewPtrDeleteACLsRequest()
	for _, b := range bindings {
		req.Filters = append(req.Filters, kmsg.DeleteACLsRequestFilter{
			ResourceType: b.ResourceType, ResourceName: &b.ResourceName, ResourcePatternType: b.ResourcePatternType,
			Principal: &b.Principal, Host: &b.Host, Operation: b.Operation, PermissionType: b.PermissionType,
		})
	}
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	for i, r := range resp.Results[:min(len(resp.Results), len(bindings))] {
		err = cmp.Or(err, responseError(r.ErrorCode, r.ErrorMessage))
		for _, match := range r.MatchingACLs {
			err, deleted = cmp.Or(err, responseError(match.ErrorCode, match.ErrorMessage)), append(deleted, bindings[i])
		}
	}
	if err == nil && len(deleted) == 0 {
		err = errors.New("no such ACL; see weir acl list")
	}
	return deleted, err
}

func ListACLs(ctx context.Context, client *kgo.Client, filters []aclBinding) (found []aclBinding, err error) {
	optional := func(s string) *string {
		if s == "" {
			return nil
		}
		return &s
	}
	for _, f := range filters {
		resp, err := (&kmsg.DescribeACLsRequest{
			ResourceType: cmp.Or(f.ResourceType, kmsg.ACLResourceTypeAny), ResourceName: optional(f.ResourceName),
			ResourcePatternType: cmp.Or(f.ResourcePatternType, kmsg.ACLResourcePatternTypeMatch),
			Principal:           optional(f.Principal), Host: optional(f.Host),
			Operation:      cmp.Or(f.Operation, kmsg.ACLOperationAny),
			PermissionType: cmp.Or(f.PermissionType, kmsg.ACLPermissionTypeAny),
		}).RequestWith(ctx, client)
		if err == nil {
			err = responseError(resp.ErrorCode, resp.ErrorMessage)
		}
		if err != nil {
			return nil, err
		}
		for _, r := range resp.Resources {
			for _, a := range r.ACLs {
				found = append(found, aclBinding{
					ResourceType: r.ResourceType, ResourceName: r.ResourceName, ResourcePatternType: r.ResourcePatternType,
					Principal: a.Principal, Host: a.Host, Operation: a.Operation, PermissionType: a.PermissionType,
				})
			}
		}
	}
	return found, nil
}

func printACLs(cmd *cobra.Command, bindings []aclBinding) error {
	var rows []aclRow
	for _, b := range bindings {
		rows = append(rows, aclRow{
			b.Principal, b.Host, b.PermissionType.String(), b.Operation.String(), b.ResourceType.String(),
			b.ResourcePatternType.String(), b.ResourceName,
		})
	}
	slices.SortFunc(rows, func(a, b aclRow) int { return slices.Compare(a.Cells(), b.Cells()) })
	return cli.PrintListing(cmd, "PRINCIPAL\tHOST\tPERMISSION\tOPERATION\tRESOURCE\tPATTERN\tNAME", slices.Compact(rows))
}
