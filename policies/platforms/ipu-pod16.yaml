# One Bow Pod16: four Bow-2000 machines with 16 IPUs in total.
# Comments give the source of each figure. "assumed" marks an estimate without a published source.
# "fitted" marks a constant from the calibration in docs/evaluate/performance-model.md.
#
# [BOW] docs.graphcore.ai, Bow-2000 data sheet    [MLP] MLPerf training v2.0, v2.1
# [ICPE24] Peng et al. 2024, table 1    [CARAML] tables I to III
# [ALCF] argonne-lcf/user-guides, docs/ai-testbed/graphcore
apiVersion: wafer/v1
kind: Platform
name: ipu-pod16
title: Graphcore Bow Pod16
target: ipu
assumed: [memory, time, cost, energy]
rate:
  peak_pflops: 5.6                # 16 x 350 TF FP16 [BOW]
  realised_fraction: 0.21         # fitted, to BERT-large only [MLP]
  scaling_efficiency: 0.625       # fitted, likewise
  per_layer_ms: 0.5               # assumed
  weights_gb_per_s: 80            # streaming memory, 20 GB/s per machine [ICPE24]
hardware:
  devices: 16
  memory_gb: 0.9                  # [BOW]
  memory_gb_per_s: 65000          # assumed: SRAM
  external_gb: 1024               # 4 x 256 GB of streaming memory [BOW]
  link_gb_per_s: 64               # IPU-Link, 512 Gb/s [BOW]
  network_gb_per_s: 100           # 4 x 2 GW-Links of 100 Gb/s [BOW]
  latency_us: 5                   # assumed
  kw: 5                           # 4 x 1.25, without the host [BOW]
  max_systems: 64                 # Pod1024 [BOW]
phases:
  compile: {min: 20s, max: 60m}   # 20 s for MNIST [ALCF], close to 1 h for ResNet-50 [CARAML]
  compile_cached: {min: 10s, max: 30s}    # assumed
  start: {min: 10s, max: 30s}     # assumed
  program: {min: 10s, max: 60s}   # assumed
  weights_floor: 5s               # assumed
  weights_s_per_1e9: 4            # assumed: 16 bytes per parameter at 4 GB/s
  save_s_per_1e9: 8               # assumed: 16 bytes per parameter at 2 GB/s
  evaluate_fraction: 0.02         # assumed
  cleanup: 10s                    # assumed
faults:
  mtbf: 454d                      # assumed: same as the other platforms
price_per_hour: 8.00 EUR          # assumed
operators:                        # assumed; the graph is static
  - attention
  - embedding
  - linear
  - layernorm
  - softmax
  - gelu
  - relu
  - silu
  - dropout
  - rotary
  - conv2d
  - cross_entropy
precisions: [fp16, fp32]          # [ICPE24]
