# The built-in price table. Copy it, enter your own prices, and pass the copy with --prices.
# Instance, volume and storage prices are those of AutoMQ's 2023 cost report.
name: AWS cn-northwest-1, r6i.large, gp3, S3 Standard, 2023-10-31
note: Request prices are unverified assumptions.
currency: CNY
hours-per-month: 730

# One instance type serves as broker and controller, for weir and for Kafka.
on-demand-per-hour: 0.88313
spot-per-hour: 0.2067
network-mib-per-second: 100 # baseline bandwidth, each way

volume-per-gib-month: 0.5312
storage-per-gib-month: 0.1755

# UNVERIFIED ASSUMPTIONS: the report gives no request prices, and these were not checked against a price list.
put-per-1000: 0.00405 # PUT and LIST
get-per-1000: 0.00135 # GET and HEAD
delete-per-1000: 0

# The sender's and the receiver's charge together. The report charges nothing for traffic.
cross-zone-per-gib: 0
