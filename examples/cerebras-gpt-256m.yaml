# Cerebras-GPT 256M: 5.12e9 tokens, 1.3e19 FLOPs, on one CS-2.
#
# Source: arXiv 2304.03208, "Cerebras-GPT: Open Compute-Optimal Language Models", and its model card
# (shape, batch, steps, cross-entropy on the test split of the Pile, which is the target below);
# configurations in github.com/Cerebras/modelzoo (systems, precision).
# The time limit and checkpoint interval were chosen for this example.
apiVersion: wafer/v1
kind: Job
name: cerebras-gpt-256m
title: "Cerebras-GPT 256M, compute-optimal on the Pile"
labels: {family: cerebras-gpt, paper: arXiv-2304.03208}
run_class: benchmark
systems: {count: 1}
limit: 8h
workload:
  model: {family: gpt, layers: 14, hidden: 1088, heads: 17, vocab: 50257, seq: 2048}
  precision: bf16
  optimizer: adamw
  batch: 264
  steps: 9468
  operators: [attention, layernorm, gelu]
data:
  class: public
  inputs: [{id: the-pile}]
quality: {metric: eval_loss, target: 2.299, direction: below, every: {steps: 946}}
checkpoint:
  every: 30m
  grace: 10m
  keep: {last: 3, best: {n: 1, metric: eval_loss, mode: min}}
retry: {max: 5, backoff: {first: 10s, max: 10m}}
