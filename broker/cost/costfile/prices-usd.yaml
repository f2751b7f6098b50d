# The default price table, in US dollars. Copy it, enter your own prices, and pass the copy with --prices.
name: AWS us-east-1, t3.micro controllers, gp3, S3 Standard, 2026-02-09
note: The spot, request and MSK prices are unverified assumptions; `weir cost prices usd` names the sources of the others.
currency: USD
hours-per-month: 730

# On-demand prices from the price list in AWS's Karpenter repository, generated on 2026-02-09:
# https://github.com/aws/karpenter-provider-aws/blob/265ee0ba5b8e337dec6b82dde965b03021ccb418/pkg/providers/pricing/zz_generated.pricing_aws.go
# Baseline bandwidths, each way, are from the table of bandwidths in the same repository.
# ASSUMED: spot instances are 60% off. Their prices change by the hour and the zone.
#
# An estimate gives weir and Kafka each its cheapest machine. A running cluster is priced on the --machine of its
# servers, or without that on the first.
machines:
  - name: r6i.large
    cores: 2
    network-mib-per-second: 100
    on-demand-per-hour: 0.126
    spot-per-hour: 0.0504
  - name: m6in.large
    cores: 2
    network-mib-per-second: 372
    on-demand-per-hour: 0.13923
    spot-per-hour: 0.055692
  - name: c6in.large
    cores: 2
    network-mib-per-second: 372
    on-demand-per-hour: 0.1134
    spot-per-hour: 0.04536
  - name: c6in.xlarge
    cores: 4
    network-mib-per-second: 745
    on-demand-per-hour: 0.2268
    spot-per-hour: 0.09072
  # Arm. The t4g types have no cores here, because their network limits a broker before their baseline of CPU does.
  # Kafka gets no machine with less than 4 GiB.
  - name: t4g.small
    memory-gib: 2
    network-mib-per-second: 15.25
    on-demand-per-hour: 0.0168
    spot-per-hour: 0.00672
  - name: t4g.medium
    memory-gib: 4
    network-mib-per-second: 30.5
    on-demand-per-hour: 0.0336
    spot-per-hour: 0.01344
  - name: c8gn.medium
    cores: 1
    memory-gib: 2
    network-mib-per-second: 372
    on-demand-per-hour: 0.0593
    spot-per-hour: 0.02372
controller-per-hour: 0.0104 # t3.micro

# Standard brokers of Amazon MSK. ASSUMED: the prices were not checked against AWS's own list, and a broker has the
# baseline bandwidth of the EC2 type of its name.
msk-brokers:
  - name: kafka.t3.small
    network-mib-per-second: 15.25
    per-hour: 0.0456
    volume-per-gib-month: 0.1
  - name: kafka.m7g.large
    network-mib-per-second: 111.7
    per-hour: 0.204
    volume-per-gib-month: 0.1
    tier-per-gib-month: 0.06

# AWS's list prices as quoted, without a date or region, by https://www.automq.com/kafka-cost-comparison
# Discounts for large buckets are ignored.
volume-per-gib-month: 0.08
storage-per-gib-month: 0.023

# ASSUMED: not checked against a price list.
put-per-1000: 0.005 # PUT and LIST
get-per-1000: 0.0004 # GET and HEAD
delete-per-1000: 0

# 0.01 each for the sender and the receiver, as quoted on 2026-04-16 by
# https://www.automq.com/blog/kafka-cross-az-hidden-cost
cross-zone-per-gib: 0.02

# Only for a separate WAL store (--wal-objstore-config): S3 Express One Zone, as in the examples of an undated copy of
# https://aws.amazon.com/s3/faqs/ . Without these keys, a WAL store has the request prices above.
wal-store-put-per-1000: 0.00113
wal-store-get-per-1000: 0.00003
wal-store-upload-per-gib: 0.0032
wal-store-retrieval-per-gib: 0.0006

# Only for zonal stores (--zonal-stores): S3 Express One Zone, from the same examples. A missing key has the price of a
# WAL store. ASSUMED: a store in another zone has no fee for traffic; if it has one, add half of it to the upload price.
zonal-store-put-per-1000: 0.00113
zonal-store-get-per-1000: 0.00003
zonal-store-upload-per-gib: 0.0032
zonal-store-retrieval-per-gib: 0.0006
zonal-store-storage-per-gib-month: 0.11 # ASSUMED: each uploaded byte is billed for one hour
