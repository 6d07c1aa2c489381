# Llama 2 7B: 2e12 tokens at 4,096 tokens per sequence.
#
# The parameter count is explicit, because the estimate from `layers` and `hidden` assumes GPT layers.
# Llama has a gated feed-forward size of 11,008 and untied output weights.
#
# Source: arXiv 2307.09288, "Llama 2: Open Foundation and Fine-Tuned Chat Models" (tokens and
# sequence length). Batch, steps, precision and checkpoint interval are from github.com/Cerebras/modelzoo
# (2e12 tokens / (1024 x 4096) = 476,837 steps). The system count and time limit were chosen for this
# example. `wafer plan` estimates 44 days on eight CS-3. A published rate of 32 sequences per second
# per system would halve that, but its sequence length is unknown; see docs/evaluate/performance-model.md.
#
# This job runs on the 4 systems of the default pool. To give it all 8, start the controller with
# `waferd --dev DIR --pool cs3:8`.
apiVersion: wafer/v1
kind: Job
name: llama2-7b
title: "Llama 2 7B from scratch"
labels: {family: llama2, paper: arXiv-2307.09288}
run_class: benchmark
systems: {count: 8, min: 2}
limit: 60-00:00:00
workload:
  model:
    {family: llama, layers: 32, hidden: 4096, heads: 32, vocab: 32000, seq: 4096, params: 6.74e9}
  precision: cb16
  optimizer: adamw
  batch: 1024
  steps: 476837
  operators: [attention, rotary, rmsnorm, swiglu]
  input: {workers: 8}
data:
  class: public
  inputs: [{id: llama2-pretraining}]
quality: {metric: eval_loss, every: {steps: 10000}}
checkpoint:
  every: {steps: 10000, time: 2h}
  grace: 30m
  keep: {last: 3, best: {n: 1, metric: eval_loss, mode: min}, every_steps: 50000}
retry: {max: 10, backoff: {first: 10s, max: 10m}}
