# The price table of the reference day, in yuan. Select it with --prices cny, or copy it and enter your own prices.
# Broker, volume and storage prices are those of AutoMQ's 2023 cost report.
name: AWS cn-northwest-1, r6i.large, gp3, S3 Standard, 2023-10-31
note: The prices of controller-only nodes (an eighth of a broker), requests, cross-zone traffic and MSK are unverified assumptions.
currency: CNY
hours-per-month: 730

# A broker, of weir or of Kafka. It may also be a controller.
on-demand-per-hour: 0.88313
spot-per-hour: 0.2067
network-mib-per-second: 100 # baseline bandwidth, each way

# ASSUMED: a controller-only node, on demand, at an eighth of a broker's price. Without this key it costs as much as a
# broker. For comparison, in cn-north-1 on 2023-09-18 an r6i.large cost 1.21859, a t3.small 0.1314 (a ninth) and a
# t3.micro 0.0657:
# https://github.com/aws/karpenter-provider-aws/blob/60e65e6e1dfca2327f0a83892e27c1205b886a99/pkg/providers/pricing/zz_generated.pricing_aws_cn.go
controller-per-hour: 0.11039

volume-per-gib-month: 0.5312
storage-per-gib-month: 0.1755

# ASSUMED: the report gives no request prices, and these were not checked against a price list.
put-per-1000: 0.00405 # PUT and LIST
get-per-1000: 0.00135 # GET and HEAD
delete-per-1000: 0

# ASSUMED: the sender's and the receiver's charge together, close to the 0.02 USD of us-east-1. The report runs in one
# zone, where this price has no effect.
cross-zone-per-gib: 0.134

# ASSUMED: Amazon MSK costs as many times the broker and the volume above as it does in `weir cost prices usd`.
msk-brokers:
  - name: kafka.m7g.large
    network-mib-per-second: 111.7
    per-hour: 1.43
    volume-per-gib-month: 0.664
    tier-per-gib-month: 0.398
