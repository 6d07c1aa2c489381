# One Bow Pod16: four Bow-2000 machines with 16 IPUs in total.
# Comments give the source of each figure. "assumed" marks an estimate without a published source.
#
# [BOW] docs.graphcore.ai, Bow-2000 data sheet    [MLP] MLPerf training v2.0, v2.1
# [GCX] graphcore/examples    [ICPE24] Peng et al. 2024, table 1    [CARAML] tables I to III
# [ALCF] argonne-lcf/user-guides, docs/ai-testbed/graphcore
apiVersion: wafer/v1
kind: Platform
name: ipu-pod16
title: Graphcore Bow Pod16
target: ipu
rate:
  peak_pflops: 5.6                # 16 x 350 TF FP16 [BOW]
  realised_fraction: 0.20         # assumed: same as for small models
  realised_fraction_small: 0.20   # BERT takes 20.65 min, against 18.44 min on 8 A100 at half their peak [MLP]
  per_layer_ms: 0.5               # assumed
  weights_gb_per_s: 80            # streaming memory, 20 GB/s per machine [ICPE24]
  scaling_efficiency: 0.88        # 14.3x and 14.0x speedup from Pod4 to Pod64 [GCX]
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
