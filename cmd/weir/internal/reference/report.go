package reference

import (
	"fmt"
	"reflect"
	"time"

	"github.com/weirmq/weir/broker/cost"
	"github.com/weirmq/weir/broker/cost/costfile"
)

// Report is the result of a run. Sizes and rates are at full scale.
type Report struct {
	OK bool `json:"ok"` // every record passed the checks, service was within Bounds, and every spot loss happened
	// Total and KafkaTotal are by the published method, in the currency of Prices.
	Total      float64 `json:"total_cny"`
	KafkaTotal float64 `json:"kafka_cny"`
	Verdict
	Bounds Bounds `json:"service_bounds"`
	// Breaches names the bounds that were exceeded.
	Breaches      []string `json:"service_failures"`
	SpotLosses    int      `json:"spot_losses"`
	WithoutNotice int      `json:"spot_losses_without_notice"`
	PlannedLosses int      `json:"spot_losses_planned"`

	Seed               uint64      `json:"seed"`
	Workload           string      `json:"workload"`
	Warnings           []string    `json:"workload_warnings,omitempty"`
	Keyed              bool        `json:"keyed"`
	SingleThreaded     bool        `json:"single_threaded"`
	Cloud              Cloud       `json:"cloud"`
	Headroom           string      `json:"scale_headroom"`
	Schedule           string      `json:"scale_schedule"`
	FromMinute         int         `json:"from_minute"`
	ToMinute           int         `json:"to_minute"`
	ControllerCapacity float64     `json:"controller_capacity"` // 0 = controller-only nodes
	ByteScale          int64       `json:"byte_scale"`
	RecordBytes        int64       `json:"bytes_per_record"`
	Prices             cost.Prices `json:"prices"`
	Layout
	Store        string  `json:"store"`
	StoreLatency float64 `json:"store_latency_seconds"`
	Linger       float64 `json:"producer_linger_seconds"`
	Buffer       int64   `json:"producer_buffer_bytes"`

	// These are set for several zones or an object WAL.
	Steady *Steady `json:"steady,omitempty"`
	// RelayReaders is the mean number of peers that read a broker's relay objects.
	RelayReaders float64 `json:"relay_readers_per_broker,omitempty"`
	// Extrapolated is the part of Usage.Requests that was not made in this run, but follows from Steady's rates.
	Extrapolated cost.Requests `json:"extrapolated_requests,omitzero"`
	// Estimate is what weir cost estimate calculates for the same period. Nothing in Bill comes from it.
	Estimate *cost.Bill `json:"estimate,omitempty"`

	Usage    cost.Usage      `json:"usage"`
	Bill     cost.Comparison `json:"bill"` // by the published method
	Integral cost.Comparison `json:"bill_by_time_integral"`
	// Baselines adds cheaper Kafka clusters and traffic between zones, with storage charged as in Bill.
	Baselines cost.Baselines `json:"baselines"`
	// Published is AutoMQ's bill from its vendor's report. It is set only for that report's day and prices.
	Published   *cost.Bill    `json:"published,omitempty"`
	Sensitivity []Sensitivity `json:"request_price_sensitivity"`

	EgressPerByte      float64      `json:"egress_per_byte_in"`  // all that nodes sent, per produced byte
	WriteAmplification float64      `json:"write_amplification"` // all that was PUT, per produced byte
	Moves              int          `json:"moves"`               // leader changes, failovers included
	PeakBrokers        int          `json:"peak_brokers"`
	Launched           int          `json:"instances_launched"`
	Terminated         int          `json:"instances_terminated"` // by the autoscaler
	Utilisation        Distribution `json:"utilisation"`          // of a node's link in a minute
	WithinTarget       float64      `json:"node_minutes_within_target"`
	Lag                Distribution `json:"lag_seconds"`                // from offering a record to consuming it
	Wait               Distribution `json:"producer_wait_seconds"`      // until it is acknowledged or expires
	Blocked            Distribution `json:"producer_blocked_seconds"`   // until it enters the buffer or expires
	Backlog            int          `json:"backlog_seconds"`            // the longest that one lasted
	Exits              []string     `json:"unexpected_exits,omitempty"` // of nodes, which were restarted

	Events  uint64     `json:"events"`
	Hash    string     `json:"hash"` // of the simulator's trace
	Losses  []SpotLoss `json:"losses"`
	Samples []Sample   `json:"samples"`
}

// Sensitivity is weir's bill by the published method with all request prices multiplied by Factor.
type Sensitivity struct {
	Factor   float64 `json:"factor"`
	Requests float64 `json:"requests"`
	Total    float64 `json:"total"`
}

// finish adds the verdict and the bills to the measurements.
func (r *Report) finish(o *Options, v Verdict, losses []SpotLoss) {
	r.Seed, r.FromMinute, r.ToMinute = o.Seed, int(o.From/time.Minute), int(o.To/time.Minute)
	r.ControllerCapacity, r.Prices = o.ControllerCapacity, o.Prices
	r.Workload, r.Warnings = o.Workload.Name, o.Workload.Warnings
	r.Keyed, r.SingleThreaded = o.Workload.Keyed, o.SingleThreaded
	r.Cloud, r.Bounds, r.Headroom, r.Schedule = o.Cloud, o.Bounds, o.Headroom.String(), o.Schedule.String()
	r.ByteScale, r.RecordBytes = o.ByteScale, byteScale(o.ByteScale).recordBytes()
	r.Verdict, r.Losses, r.SpotLosses = v, losses, len(losses)
	for _, loss := range losses {
		if !loss.Notice {
			r.WithoutNotice++
		}
	}
	r.Breaches = o.Bounds.breaches(r)
	r.OK = v.ok() && len(r.Breaches) == 0 && r.SpotLosses == r.PlannedLosses

	r.Bill = o.Prices.Compare(r.Usage, cost.DefaultKafka(), cost.FinalBytes)
	r.Integral = o.Prices.Compare(r.Usage, cost.DefaultKafka(), cost.Integral)
	r.Baselines = o.Prices.Baselines(r.Usage, cost.DefaultKafka(), cost.FinalBytes)
	r.Total, r.KafkaTotal = r.Bill.Weir.Total, r.Bill.Kafka.Total
	r.Layout, r.StoreLatency, r.Linger = o.Layout, o.StoreLatency.Seconds(), o.Linger.Seconds()
	r.Store = o.Store
	r.Buffer = o.producerBuffer()
	if o.tuned() {
		e := cost.EstimatePeriod(o.Workload, o.deployment(), o.Prices.Capacity(), o.From, o.To)
		r.Estimate = new(o.Prices.Bill(e.Usage, cost.FinalBytes))
	}
	if r.WholeDay() && o.Zones == 1 && o.isReference() && reflect.DeepEqual(o.Prices, costfile.CNYPrices()) {
		published, _ := cost.Published()
		r.Published = &published
	}
	for _, factor := range []float64{0, 1, 3, 10, 30, 100} {
		bill := o.Prices.ScaleRequests(factor).Bill(r.Usage, cost.FinalBytes)
		r.Sensitivity = append(r.Sensitivity, Sensitivity{factor, bill.Requests, bill.Total})
	}
}

// Rival returns the total of the cheapest setup of Kafka with tiered storage in the run's zones.
func (r *Report) Rival() cost.Total {
	switch tiered := r.Baselines.Tiered; {
	case r.Usage.Traffic.Keyless:
		return tiered.RackAware
	case r.Zones > 1:
		return tiered.FollowerFetching
	default:
		return tiered.OneZone
	}
}

// WholeDay reports whether the run covered 24 hours.
func (r *Report) WholeDay() bool {
	return time.Duration(r.ToMinute-r.FromMinute)*time.Minute == cost.Day
}

// Clock formats a minute of the day as hh:mm.
func Clock(minute int) string { return fmt.Sprintf("%02d:%02d", minute/60, minute%60) }
