package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

var errNoAccessKeys = errors.New("the broker does not support access keys; upgrade every broker to this release")

func userKeyCommand(conn *cli.ClientOptions) *cobra.Command {
	cmd := &cobra.Command{Use: "key", Short: "Create, list and delete the access keys of SQS, MNS and RocketMQ clients"}
	add := func(sub *cobra.Command, run func(context.Context, *kgo.Client, *cobra.Command, []string) error) {
		sub.RunE = func(sub *cobra.Command, args []string) error {
			return cli.WithClient(sub, conn, func(ctx context.Context, client *kgo.Client) error {
				return run(ctx, client, sub, args)
			})
		}
		cmd.AddCommand(sub)
	}
	add(cli.WithJSON(&cobra.Command{
		Use: "create USER", Short: "Create an access key, and print its secret once", Args: cobra.ExactArgs(1),
		Long: "Create an access key that signs requests as USER, who must have a password (weir user set). " +
			"The secret cannot be shown again.",
	}), createKey)
	add(cli.WithJSON(&cobra.Command{
		Use: "list [USER]", Short: "List access keys, without their secrets", Args: cobra.MaximumNArgs(1),
	}), listKeys)
	add(&cobra.Command{Use: "delete USER KEY_ID", Short: "Delete an access key", Args: cobra.ExactArgs(2)}, deleteKey)
	return cmd
}

// keyTag returns the value of broker.AccessKeyTag, and whether there is one.
func keyTag(tags *kmsg.Tags) (value string, found bool) {
	tags.Each(func(tag uint32, data []byte) {
		if tag == broker.AccessKeyTag {
			value, found = string(data), true
		}
	})
	return value, found
}

// alterKey sends a request that concerns one user, and returns the tag of its result.
func alterKey(ctx context.Context, client *kgo.Client, req *kmsg.AlterUserSCRAMCredentialsRequest) (string, error) {
	resp, err := req.RequestWith(ctx, client)
	if err != nil {
		return "", err
	}
	if len(resp.Results) != 1 || resp.Results[0].ErrorCode == kerr.UnsupportedSaslMechanism.Code {
		return "", errNoAccessKeys
	}
	result := &resp.Results[0]
	value, _ := keyTag(&result.UnknownTags)
	return value, cli.KafkaError(kerr.ErrorForCode(result.ErrorCode), *cmp.Or(result.ErrorMessage, new(string)))
}

type createdKey struct {
	User   string `json:"user"`
	ID     string `json:"accessKeyId"`
	Secret string `json:"secretAccessKey"`
}

func createKey(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: args[0]}}
	req.Upsertions[0].UnknownTags.Set(broker.AccessKeyTag, nil)
	value, err := alterKey(ctx, client, req)
	if err != nil {
		return fmt.Errorf("create an access key for user %s: %w", cli.Printable(args[0]), err)
	}
	key := createdKey{User: args[0]}
	key.ID, key.Secret, _ = strings.Cut(value, " ")
	return cli.PrintResult(cmd, key, func(out io.Writer) error {
		_, err := fmt.Fprintf(out, "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n",
			cli.Printable(key.ID), cli.Printable(key.Secret))
		return err
	})
}

func deleteKey(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	user, id := cli.Printable(args[0]), cli.Printable(args[1])
	req := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
	req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: args[0]}}
	req.Deletions[0].UnknownTags.Set(broker.AccessKeyTag, []byte(args[1]))
	if _, err := alterKey(ctx, client, req); err != nil {
		return fmt.Errorf("delete access key %s of user %s: %w", id, user, err)
	}
	_, err := fmt.Fprintf(cmd.OutOrStdout(), "deleted access key %s of user %s\n", id, user)
	return err
}

type keyRow struct {
	User    string    `json:"user"`
	ID      string    `json:"accessKeyId"`
	Created time.Time `json:"created"`
}

func (r keyRow) Cells() []string { return []string{r.User, r.ID, r.Created.Format(time.RFC3339)} }

func listKeys(ctx context.Context, client *kgo.Client, cmd *cobra.Command, args []string) error {
	req := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
	req.UnknownTags.Set(broker.AccessKeyTag, nil)
	for _, user := range args {
		req.Users = append(req.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: user})
	}
	resp, err := req.RequestWith(ctx, client)
	var rows []keyRow
	if err == nil {
		rows, err = keyRows(resp)
	}
	if err != nil {
		return fmt.Errorf("list access keys: %w", err)
	}
	return cli.PrintListing(cmd, "USER\tKEY ID\tCREATED", rows)
}

func keyRows(resp *kmsg.DescribeUserSCRAMCredentialsResponse) (rows []keyRow, _ error) {
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, err
	}
	for _, result := range resp.Results {
		if err := kerr.ErrorForCode(result.ErrorCode); err != nil {
			return nil, cli.KafkaError(err, *cmp.Or(result.ErrorMessage, new(string)))
		}
		keys, supported := keyTag(&result.UnknownTags)
		if !supported {
			return nil, errNoAccessKeys
		}
		for line := range strings.Lines(keys) {
			id, created, _ := strings.Cut(strings.TrimSpace(line), " ")
			millis, err := strconv.ParseInt(created, 10, 64)
			if err != nil {
				return nil, fmt.Errorf("the broker's response is malformed: %w", err)
			}
			rows = append(rows, keyRow{result.User, id, time.UnixMilli(millis).UTC()})
		}
	}
	return rows, nil
}
