# An example price file for weir bill. The prices are made up: replace them with your own.
# Write 0 for an item that is free.
name: Example prices, not for real bills
currency: USD
requests-per-million: 0.40
in-per-gib: 0.02
out-per-gib: 0.01
storage-per-gib-month: 0.03
connection-per-hour: 0.0001

# Optional, with their defaults:
hours-per-month: 730   # the month of storage-per-gib-month
decimals: 2            # to which each amount is rounded
