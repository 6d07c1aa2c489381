# A pilot that finishes on `waferd --dev`; see docs/evaluate/pilot.md and wafer-pilot(1).
# The workload is modelled, and the limits and all prices except compute are made up for this example.
apiVersion: wafer/v1
kind: Pilot
name: example
question: Does the wafer pool train our 256M model sooner than one GPU node, at no more than 2.5 times the cost?

job:
  workload:
    model: {family: gpt, layers: 14, hidden: 1088, heads: 17, vocab: 50257, seq: 2048}
    precision: bf16
    batch: 120
    steps: 30000
  data: {class: public, inputs: [{id: the-pile}]}
  quality: {metric: eval_loss, every: {steps: 1000}}
  checkpoint: {every: {steps: 6000}}

quality: {metric: eval_loss, target: 2.26, margin: 0.05}
thresholds:
  time_ratio: 1.0                 # wafer / gpu, as the next
  cost_ratio: 2.5
  error_rate: 0.5                 # five runs cannot show less than 0.46
  recovery: 30m
runs: 5                           # in each pool
budget: 2000 EUR
end: now+365days                  # --dev runs 600 times as fast as real time
planned_runs: 2000

# A site normally keeps these rates in costs.yaml. Compute has the basis of `wafer plan --compare` in both pools.
candidate:
  pool: wafer
  systems: 2
  utilisation: 0.8
  costs:
    - {category: compute, per_system_month: 41667 EUR, per_system_hour: 4.60 EUR, note: purchase over 4 years and power}
    - {category: porting, once: 12000 EUR}
    - {category: data_movement, per_run: 1.50 EUR}
    - {category: storage, per_run: 2 EUR}
    - {category: networking, per_system_month: 300 EUR}
    - {category: monitoring, per_system_month: 100 EUR}
    - {category: support, per_system_month: 1500 EUR}
    - {category: supply_path, per_system_month: 500 EUR, note: standby GPUs}
baseline:
  pool: gpu
  systems: 1
  utilisation: 0.6
  costs:
    - {category: compute, per_system_month: 5625 EUR, per_system_hour: 2.08 EUR, note: purchase over 4 years and power}
    - {category: porting, once: 0 EUR, note: already in use}
    - {category: data_movement, per_run: 0.50 EUR}
    - {category: storage, per_run: 2 EUR}
    - {category: networking, per_system_month: 600 EUR}
    - {category: monitoring, per_system_month: 100 EUR}
    - {category: support, per_system_month: 1000 EUR}
    - {category: supply_path, per_run: 0 EUR, note: several vendors}
quotes:
  - {name: cloud GPU node, per_system_hour: 90 EUR}
  - {name: managed training API, per_million_tokens: 0.04 EUR}
