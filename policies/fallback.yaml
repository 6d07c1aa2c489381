# Defaults for jobs that name a fallback pool. See waferd.policies(5).
apiVersion: wafer/v1
kind: Fallback
serial: 1

# when: [NO_HEALTHY_SYSTEM, RETRY_LIMIT]
# after: 10m
# return_after: 30m
# max_moves: 4
# loss_tolerance: 0.25
# drill_within: 7d
