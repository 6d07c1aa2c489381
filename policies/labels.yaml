# Where data may be. See waferd.policies(5).
# This file has no rules: the site is one zone that accepts every label.
apiVersion: wafer/v1
kind: Labels
serial: 1

# require_datasets: true        # every job except a benchmark must name a registered dataset

# zones:                        # each pool must be in one
#   - {name: campus, pools: [wafer]}
#   - {name: cloud, outside: true, pools: [gpu], max_class: internal}
# export_zone: campus           # where users run `wafer ckpt export`

# confine:                      # such programs write only to their private directories
#   - {class: confidential, network: none}
