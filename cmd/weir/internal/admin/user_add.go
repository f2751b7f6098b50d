package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/clusterinit"
)

// application is the arguments of weir user add.
type application struct {
	user, dir                                  string
	produce, consume, groups, transactionalIDs []string
	prefixed                                   bool
}

func userAddCommand(conn *cli.ClientOptions) *cobra.Command {
	var app application
	cmd := &cobra.Command{
		Use: "add USER", Short: "Give an application a user, its ACLs and its client files", Args: cobra.ExactArgs(1),
		Long: `Create a user with a random password, allow it to use the given topics and groups, and write its
files for Java, librdkafka and the weir CLI into a new directory. The files lead to the listener that this
command connects to. With the profile of weir init, they get the cluster's client settings too.`,
		Example: "  weir user add billing --consume orders --produce invoices\n" +
			"  weir user add shop --produce shop. --transactional-id shop- --prefixed --dir secrets/shop",
		Annotations: map[string]string{cli.OwnProfileAnnotation: ""},
		RunE: func(cmd *cobra.Command, args []string) error {
			app.user = args[0]
			return app.run(cmd, conn)
		},
	}
	f := cmd.Flags()
	f.StringSliceVar(&app.produce, "produce", nil, "`topics` that it may write, or * for all")
	f.StringSliceVar(&app.consume, "consume", nil, "`topics` that it may read, or * for all")
	f.StringSliceVar(&app.groups, "group", nil, "`groups` that it may join (default: with --consume, the user's name)")
	f.StringSliceVar(&app.transactionalIDs, "transactional-id", nil, "transactional `ids` that it may use")
	f.BoolVar(&app.prefixed, "prefixed", false, "the names in those four flags are prefixes")
	f.StringVar(&app.dir, "dir", "", "new or empty `DIRECTORY` for the client files (default: the user's name)")
	return cmd
}

func (a *application) run(cmd *cobra.Command, conn *cli.ClientOptions) error {
	rights, err := a.rights()
	err = errors.Join(err, clusterinit.CheckUserName(a.user))
	if err != nil {
		return err
	}
	use, err := cli.ApplyProfile(cmd, "")
	if err != nil {
		return err
	}
	return use.Explain(cli.WithClient(cmd, conn, func(ctx context.Context, client *kgo.Client) error {
		login := clusterinit.Login{
			User: a.user, Brokers: conn.Brokers, Mechanism: strings.ToUpper(conn.Mechanism), TLS: conn.UsesTLS(),
			CAFile: conn.Files.CA,
		}
		if use.Applied() {
			login.Profile = use.Path
		}
		err := a.checkIsNew(ctx, kadm.NewClient(client), conn.User)
		if err != nil {
			return fmt.Errorf("add user %s: %w", a.user, err)
		}
		files, err := a.create(ctx, client, login, rights)
		if err != nil {
			return fmt.Errorf("add user %s: %w", a.user, err)
		}
		if conn.Files.Cert != "" {
			cmd.PrintErrln("note: if the listener requires a client certificate, add the application's own to its files")
		}
		return a.report(ctx, cmd, client, files)
	}))
}

// rights returns the ACLs that the flags ask for.
func (a *application) rights() (list []aclBinding, _ error) {
	allow := func(operation kmsg.ACLOperation, kind kmsg.ACLResourceType, names []string) {
		for _, name := range names {
			list = append(list, aclBinding{
				Principal: userPrefix + a.user, Operation: operation, ResourceType: kind, ResourceName: strings.TrimSpace(name),
			})
		}
	}
	allow(kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTopic, a.produce)
	allow(kmsg.ACLOperationRead, kmsg.ACLResourceTypeTopic, a.consume)
	allow(kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, a.groups)
	allow(kmsg.ACLOperationWrite, kmsg.ACLResourceTypeTransactionalId, a.transactionalIDs)
	if a.prefixed && len(list) == 0 {
		return nil, errors.New("--prefixed needs --produce, --consume, --group or --transactional-id")
	}
	for i := range list {
		if a.prefixed {
			list[i].ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		if list[i].ResourceName == "" {
			return nil, errors.New("a list of topics, groups or ids has an empty name; remove the extra comma")
		}
		slip := wildcardNote(list[i])
		if slip != "" {
			return nil, errors.New(slip)
		}
	}
	if len(a.consume) > 0 && len(a.groups) == 0 { // never a prefix, which could cover another application's groups
		allow(kmsg.ACLOperationRead, kmsg.ACLResourceTypeGroup, []string{a.user})
	}
	return list, nil
}

// checkIsNew keeps the command from replacing a password that clients use. self is the user who has logged in.
func (a *application) checkIsNew(ctx context.Context, adm *kadm.Client, self string) error {
	if self == "" {
		return errors.New("the files are for a listener that takes passwords; connect to that one, with --user")
	}
	described, err := adm.DescribeUserSCRAMs(ctx, a.user)
	err = cmp.Or(err, described[a.user].Err)
	if err == nil || self == a.user {
		return errors.New("it exists; weir acl create gives it more rights, and weir user set a new password")
	}
	if errors.Is(err, kerr.ResourceNotFound) {
		return nil
	}
	return err
}

// create writes the files first and stores the password last, so that the command can be repeated after a failure.
func (a *application) create(
	ctx context.Context, client *kgo.Client, login clusterinit.Login, rights []aclBinding,
) (*clusterinit.ClientFiles, error) {
	a.dir = cmp.Or(a.dir, a.user)
	files, err := clusterinit.WriteClient(a.dir, login)
	if err != nil {
		return nil, err
	}
	if len(rights) > 0 {
		_, err = CreateACLs(ctx, client, rights)
	}
	if errors.Is(err, kerr.SecurityDisabled) {
		err = errors.New("the brokers enforce no ACLs; start them with --acls, or name no topics, groups or ids")
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("create its ACLs: %w", err), files.Remove())
	}
	err = storePassword(ctx, kadm.NewClient(client), a.user, files.Password)
	if err != nil { // the password may have been stored, so its only copy stays
		return nil, fmt.Errorf("%w; to finish, run weir user set %s < %s",
			err, a.user, cli.ShellQuote(filepath.Join(a.dir, files.PasswordFile)))
	}
	return files, nil
}

// report prints all ACLs of the user, who also has those that an earlier user of its name has left.
func (a *application) report(
	ctx context.Context, cmd *cobra.Command, client *kgo.Client, files *clusterinit.ClientFiles,
) error {
	_, _ = fmt.Fprintf(cmd.OutOrStdout(), "added user %s, with these files in %s:\n%s",
		a.user, cli.Printable(a.dir), files.Describe())
	if !files.Tuned {
		cmd.PrintErrln("note: the files have no settings for batches or timeouts, which come from those of weir init")
	}
	for _, topic := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(a.produce, a.consume)))) {
		topic = strings.TrimSpace(topic)
		if a.prefixed || topic == "*" {
			continue
		}
		hint := missingTopicHint(ctx, kadm.NewClient(client), []string{topic})
		if hint != "" {
			cmd.PrintErrf("note: topic %s does not exist, and these ACLs do not let the user create it; %s\n",
				cli.Printable(topic), hint)
		}
	}
	held, err := ListACLs(ctx, client, []aclBinding{{Principal: userPrefix + a.user}})
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		cmd.PrintErrln("note: the brokers enforce no ACLs, so the user may do everything")
		return nil
	case err != nil:
		return fmt.Errorf("list the ACLs of the new user: %w", err)
	case len(held) == 0:
		cmd.PrintErrln("note: the user has no ACLs yet; see weir acl create")
		return nil
	}
	return printACLs(cmd, held)
}
