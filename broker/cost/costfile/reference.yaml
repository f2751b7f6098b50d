# The reference day: 80 MiB/s with three peaks, 16,242 GiB in all, each byte consumed once.
name: reference-day
topics: 1
partitionsPerTopic: 128
messageSize: 4096
producersPerTopic: 4
subscriptionsPerTopic: 1
consumerPerSubscription: 4

# [hour (UTC), minute, messages per second]; 256 messages per second are 1 MiB/s.
producerRateList:
  # 800 MiB/s
  - [5, 0, 20480]
  - [5, 45, 204800]
  - [6, 30, 20480]
  # 1,200 MiB/s
  - [10, 0, 20480]
  - [11, 0, 307200]
  - [12, 0, 20480]
  # 800 MiB/s, falling through 400 MiB/s
  - [16, 0, 20480]
  - [17, 0, 204800]
  - [18, 0, 102400]
  - [19, 0, 20480]
