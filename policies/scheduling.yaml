# Queue order, backfill, quotas and preemption. See waferd.policies(5).
apiVersion: wafer/v1
kind: Scheduling
serial: 1
backfill: easy          # none, easy, easy_sjbf or conservative
order: fcfs             # within a priority: fcfs, sjf, wfp or policy
# depth: 1000           # the number of jobs with a reserved start under conservative backfill
# quotas:                      # default: no limits; `wafer quota show` prints usage
#   - {every: user, held: {gpus: 8, cpus: 128}, waiting: {jobs: 1000}, each: {time: 2d}}
#   - {project: nlp, only: {pools: [wafer]}, used: {systems: 5000, per: year}}
#   - {project: vision, used: {cost: 1000 EUR, warn: {cost: 800 EUR}, window: 30d}}
#   - {every: user, only: {qos: [debug]}, held: {jobs: 1}, each: {time: 2h}}
# preempt: {by: p1, of: p3}    # p0 and p1 jobs may preempt p3 jobs, which checkpoint and requeue
# qos: {normal: p2, debug: p1, low: {priority: p3, factor: 0.5}}    # for --qos
# Settings for `order: policy`. The weights and half-life shown are the defaults.
# weights: {fair_share: 1000, age: 100, size: 0, deadline: 100}
# half_life: 7d
# shares: [{project: nlp, shares: 3}, {project: nlp, user: anna, shares: 2}]
