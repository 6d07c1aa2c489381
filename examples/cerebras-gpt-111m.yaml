# Cerebras-GPT 111M: 2.22e9 tokens, 2.6e18 FLOPs, on one CS-2.
#
# Source: arXiv 2304.03208, "Cerebras-GPT: Open Compute-Optimal Language Models", and its model card
# (shape, batch, steps, cross-entropy on the test split of the Pile, which is the target below);
# configurations in github.com/Cerebras/modelzoo (systems, precision, checkpoint interval).
# The time limit was chosen for this example.
apiVersion: wafer/v1
kind: Job
name: cerebras-gpt-111m
title: "Cerebras-GPT 111M, compute-optimal on the Pile"
labels: {family: cerebras-gpt, paper: arXiv-2304.03208}
run_class: benchmark
systems: {count: 1}
limit: 4h
workload:
  model: {family: gpt, layers: 10, hidden: 768, heads: 12, vocab: 50257, seq: 2048}
  precision: bf16
  optimizer: adamw
  batch: 120
  steps: 9037
  operators: [attention, layernorm, gelu]
data:
  class: public
  inputs: [{id: the-pile}]
quality: {metric: eval_loss, target: 2.566, direction: below, every: {steps: 903}}
checkpoint:
  every: {steps: 903}
  grace: 10m
  keep: {last: 3, best: {n: 1, metric: eval_loss, mode: min}}
retry: {max: 5, backoff: {first: 10s, max: 10m}}
