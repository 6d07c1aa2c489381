# Cerebras-GPT 1.3B: 2.63e10 tokens, 2.8e20 FLOPs, on four CS-2 (micro-batch 132).
#
# Source: arXiv 2304.03208, "Cerebras-GPT: Open Compute-Optimal Language Models", and its model card
# (shape, batch, steps, cross-entropy on the test split of the Pile, which is the target below);
# configurations in github.com/Cerebras/modelzoo (systems, precision).
# The time limit and checkpoint interval were chosen for this example.
apiVersion: wafer/v1
kind: Job
name: cerebras-gpt-1.3b
title: "Cerebras-GPT 1.3B, compute-optimal on the Pile"
labels: {family: cerebras-gpt, paper: arXiv-2304.03208}
run_class: benchmark
systems: {count: 4, min: 1}
limit: 2-00:00:00
workload:
  model: {family: gpt, layers: 24, hidden: 2048, heads: 16, vocab: 50257, seq: 2048}
  precision: bf16
  optimizer: adamw
  batch: 528
  steps: 24334
  operators: [attention, layernorm, gelu]
data:
  class: public
  inputs: [{id: the-pile}]
quality: {metric: eval_loss, target: 1.996, direction: below, every: {steps: 2433}}
checkpoint:
  every: 1h
  grace: 10m
  keep: {last: 3, best: {n: 1, metric: eval_loss, mode: min}}
retry: {max: 5, backoff: {first: 10s, max: 10m}}
