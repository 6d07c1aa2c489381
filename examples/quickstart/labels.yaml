# Where data may be in ./quickstart. See waferd.policies(5).
apiVersion: wafer/v1
kind: Labels
serial: 1

zones:
  - {name: campus, pools: [wafer]}
  # The GPUs are rented. Restricted data could not fall back to them.
  - {name: cloud, pools: [gpu], outside: true, max_class: confidential}

export_zone: campus
