# A pilot of two sets of existing runs, which needs no pool; see docs/evaluate/pilot.md. All numbers are made up.
apiVersion: wafer/v1
kind: Pilot
name: trial
question: Did the trial system reach our target sooner than our GPU node, at no more than 1.5 times the cost?
job: {data: {class: internal}}
candidate: {platform: cs3, utilisation: 1}
baseline: {platform: h100x8, utilisation: 1}
quality: {metric: eval_loss, target: 2.26, margin: 0.05}
thresholds: {time_ratio: 0.8, cost_ratio: 1.5, error_rate: 0.5}
