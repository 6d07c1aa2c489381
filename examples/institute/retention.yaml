# How long results are kept after their job ends. The shortest matching period applies, also to
# jobs that have already ended. Whatever no rule covers is kept without a limit.
apiVersion: wafer/v1
kind: Retention
serial: 1

rules:
  - {categories: [personal, special], checkpoints: 365d, logs: 90d}
  - {class: restricted, logs: 30d}
