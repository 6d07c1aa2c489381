# How long checkpoints and logs are kept after their job ends; see waferd.policies(5).
# This file has no rules, so it deletes nothing. A new rule also applies to jobs that have already ended.
# Write periods in days: `m` means minutes. `wafer policy diff DIR` shows what a draft would delete.
apiVersion: wafer/v1
kind: Retention
serial: 1

# history: 365d  # then a job without checkpoints leaves `wafer ls --all`, together with its log

# rules:
#   - {categories: [personal], checkpoints: 365d, logs: 90d}
#   - {class: public, logs: 730d}  # public or higher: all jobs
