package admin

import "github.com/spf13/cobra"

// Commands returns the commands that work on a running server or cluster.
func Commands() []*cobra.Command {
	return []*cobra.Command{
		topicCommand(), groupCommand(), produceCommand(), consumeCommand(),
		connectionCommand(), sessionCommand(), queueCommand(), exchangeCommand(), vhostCommand(),
		userCommand(), aclCommand(), quotaCommand(), tenantCommand(), billCommand(),
		clusterCommand(), brokerCommand(), configCommand(),
	}
}
