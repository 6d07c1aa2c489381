# Cerebras-GPT 590M: 1.18e10 tokens, 6.1e19 FLOPs, on one CS-2.
#
# Source: arXiv 2304.03208, "Cerebras-GPT: Open Compute-Optimal Language Models", and its model card
# (shape, batch, steps, cross-entropy on the test split of the Pile, which is the target below);
# configurations in github.com/Cerebras/modelzoo (systems, precision).
# The time limit and checkpoint interval were chosen for this example.
apiVersion: wafer/v1
kind: Job
name: cerebras-gpt-590m
title: "Cerebras-GPT 590M, compute-optimal on the Pile"
labels: {family: cerebras-gpt, paper: arXiv-2304.03208}
run_class: benchmark
systems: {count: 1}
limit: 1-06:00:00
workload:
  model: {family: gpt, layers: 18, hidden: 1536, heads: 12, vocab: 50257, seq: 2048}
  precision: bf16
  optimizer: adamw
  batch: 264
  steps: 21836
  operators: [attention, layernorm, gelu]
data:
  class: public
  inputs: [{id: the-pile}]
quality: {metric: eval_loss, target: 2.184, direction: below, every: {steps: 2183}}
checkpoint:
  every: 1h
  grace: 10m
  keep: {last: 3, best: {n: 1, metric: eval_loss, mode: min}}
retry: {max: 5, backoff: {first: 10s, max: 10m}}
