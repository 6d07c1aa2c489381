# Where data may be. See waferd.policies(5).
apiVersion: wafer/v1
kind: Labels
serial: 1

# With true, every job except a benchmark must name a registered dataset.
require_datasets: false

zones:
  # A zone inside the organisation accepts every label, unless it sets limits.
  - name: campus
    pools: [wafer]

  # A zone outside accepts only what it lists. This one takes no personal data.
  - name: cloud
    outside: true
    pools: [gpu]
    max_class: internal
    categories: [weights]

  - name: workstations
    max_class: confidential
    categories: [ip, contract, weights]

# Where `wafer ckpt export` puts its copy.
export_zone: workstations

# Programs with such data have no network, and can write only to their private directories.
# With `serve`, a service can still answer its readers through the gateway.
confine:
  - {class: confidential, network: none, serve: true}
