# One node with eight A100 SXM 80 GB GPUs.
# Comments give the source of each figure. "assumed" marks an estimate without a published source.
#
# [STAS] stas00/ml-engineering    [LLMF] mosaicml/llm-foundry, scripts/train/benchmarking
# [L3] arXiv 2407.21783, table 5    [MERC] mercatus-ai.com, May 2026
apiVersion: wafer/v1
kind: Platform
name: a100x8
title: 8 x NVIDIA A100 SXM 80 GB
target: gpu
rate:
  peak_pflops: 2.496              # 8 x 312 TF dense bf16 [STAS]
  # Fractions of the peak, including attention FLOPs.
  realised_fraction: 0.59         # 0.642, 0.596, 0.553 at 7B, 13B, 30B on one node [LLMF]
  realised_fraction_small: 0.52   # 0.448, 0.516, 0.569 at 125M, 350M, 760M [LLMF]
  per_layer_ms: 0.2               # assumed
  weights_gb_per_s: 0             # weights stay on the node
  scaling_efficiency: 0.95        # assumed: same as H100
phases:
  compile: {min: 30s, max: 3m}    # assumed: graph capture and tuning
  compile_cached: {min: 10s, max: 30s}    # assumed
  start: {min: 20s, max: 60s}     # assumed
  program: {min: 10s, max: 40s}   # assumed: communicator setup
  weights_floor: 5s               # assumed
  weights_s_per_1e9: 4            # assumed: 16 bytes per parameter at 4 GB/s
  save_s_per_1e9: 8               # assumed: 16 bytes per parameter at 2 GB/s
  stall_s_per_1e9: 0.1            # assumed: 16 bytes per parameter over 8 PCIe links at 20 GB/s
  evaluate_fraction: 0.02         # assumed
  cleanup: 10s                    # assumed
faults:
  mtbf: 263d                      # assumed: same as H100
price_per_hour: 12.00 EUR         # 8 x 1.50; GPU prices range from 0.80 to 3.00 USD [MERC]
# There is no `operators` list, because GPUs support all operators.
precisions: [bf16, fp16, fp32]
