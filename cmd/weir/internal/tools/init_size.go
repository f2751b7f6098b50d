package tools

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/clusterinit"
	"github.com/weirmq/weir/cmd/weir/internal/profile"
	"github.com/weirmq/weir/internal/config/sizes"
)

func (o *initFlags) sizeFlags(f *pflag.FlagSet) {
	f.StringVar(&o.Size, "size", "",
		"small, medium or large: sets the memory, the WAL's budget and the producers' batches")
	f.StringVar(&o.resize, "resize", "", "change the files of the cluster in --dir to this `SIZE`, for a rolling restart")
	f.Var(&o.retention, "retention", "how long to keep records, such as 12h or 7d")
	f.StringVar(&o.Prices, "prices", "", "price table `FILE`, or usd or cny, for weir cost and the console (default: usd)")
	f.StringVar(&o.Machine, "machine", "", "`NAME` of the nodes' machine in the price table (default: that of --size)")
}

// checkSizeFlags also completes the options from those flags.
func (o *initFlags) checkSizeFlags(f *pflag.FlagSet, hosts []string) error {
	if f.Changed("retention") {
		o.Retention = o.retention.String()
	}
	if f.Changed("size") && o.Size == "" {
		return errors.New("--size is empty; give small, medium or large, or leave the flag out")
	}
	if (o.add || o.renew) && (o.Size != "" || o.Retention != "") {
		return errors.New("--size and --retention apply only to a new cluster; use --resize, or weir config alter")
	}
	if (o.add || o.renew) && (o.Prices != "" || o.Machine != "") {
		return errors.New("--prices and --machine apply only to a new cluster; set them in each " + clusterinit.ConfigFile)
	}
	if !f.Changed("resize") {
		return nil
	}
	others := len(hosts) > 0
	f.Visit(func(flag *pflag.Flag) {
		others = others || !slices.Contains([]string{"resize", "dir", "wal-budget"}, flag.Name)
	})
	if others {
		return errors.New("--resize covers all nodes, and takes no hosts and no flags but --dir and --wal-budget")
	}
	if _, err := sizes.Named(o.resize); err != nil {
		return fmt.Errorf("--resize %w", err)
	}
	o.Size = o.resize
	return nil
}

func sizesHelp() string {
	var text strings.Builder
	text.WriteString("--size trades the time of an acknowledgement for cost:\n")
	for _, s := range sizes.All() {
		fmt.Fprintf(&text, "  %-6s  %s\n", s.Name, s.Summary())
	}
	return text.String() + sizes.Conditions
}

// sizeText says what the cluster's size means, if it has one.
func sizeText(r clusterinit.Result) string {
	if r.Size.Name == "" {
		return ""
	}
	text := fmt.Sprintf("Size %s: %s.\n%s", r.Size.Name, r.Size.Summary(), sizes.Conditions)
	if r.OwnBudget {
		text += "Your --wal-budget changes them: weir cost estimate takes it together with --size.\n"
	}
	text += fmt.Sprintf("Producers need the settings in the .properties files of %s.\n",
		shellPath(r.Dir, profile.ClientDir))
	if r.Size.GatherBelowMiB > 0 && len(r.Nodes) > 1 {
		text += fmt.Sprintf("Below %d MiB/s one node leads all partitions, so clients notice its loss only by a timeout.\n",
			r.Size.GatherBelowMiB)
	}
	return text
}

func resizedText(r clusterinit.Result) string {
	var text strings.Builder
	text.WriteString(sizeText(r))
	for _, warning := range r.Warnings {
		text.WriteString("Warning: " + warning + ".\n")
	}
	return text.String() + fmt.Sprintf(`
Changed each %[1]s in %s. For one node at a time, copy its %[1]s to its machine, restart
it, and wait until weir cluster status reports no problem. A budget that was set with weir config alter
still takes precedence.
`, clusterinit.ConfigFile, shellPath(r.Dir))
}
