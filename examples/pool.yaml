# A pool of two hosts for `wafer replay --systems pool.yaml`; see waferd.scheduling(5).
# On the first host, each pair of systems shares 8 TiB of MemoryX.
apiVersion: wafer/v1
kind: Pool
hosts:
  - {systems: 4, groups: {systems: 2, memory: 8T}}
  - {systems: 2}
