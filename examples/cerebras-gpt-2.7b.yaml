# Cerebras-GPT 2.7B: 5.30e10 tokens, 1.1e21 FLOPs, on four CS-2 (micro-batch 132).
#
# Source: arXiv 2304.03208, "Cerebras-GPT: Open Compute-Optimal Language Models", and its model card
# (shape, batch, steps, cross-entropy on the test split of the Pile, which is the target below);
# configurations in github.com/Cerebras/modelzoo (systems, precision).
# The time limit and checkpoint interval were chosen for this example.
apiVersion: wafer/v1
kind: Job
name: cerebras-gpt-2.7b
title: "Cerebras-GPT 2.7B, compute-optimal on the Pile"
labels: {family: cerebras-gpt, paper: arXiv-2304.03208}
run_class: benchmark
systems: {count: 4, min: 2}
limit: 7-00:00:00
workload:
  model: {family: gpt, layers: 32, hidden: 2560, heads: 32, vocab: 50257, seq: 2048}
  precision: bf16
  optimizer: adamw
  batch: 528
  steps: 49041
  operators: [attention, layernorm, gelu]
data:
  class: public
  inputs: [{id: the-pile}]
quality: {metric: eval_loss, target: 1.834, direction: below, every: {steps: 4904}}
checkpoint:
  every: auto
  grace: 10m
  keep: {last: 3, best: {n: 1, metric: eval_loss, mode: min}}
retry: {max: 5, backoff: {first: 10s, max: 10m}}
