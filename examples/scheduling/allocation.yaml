# Three QOS and a yearly allocation. Set `require_project: true` in roles.yaml.
apiVersion: wafer/v1
kind: Scheduling
serial: 2
qos: {normal: p2, long: p2, low: {priority: p3, factor: 0.5}}
quotas:
  - {every: queue, default: {qos: [normal, long, low], time: 4h, memory: 4G}}
  - {every: user, only: {qos: [normal, low]}, each: {time: 2d}}
  - {every: user, only: {qos: [long]}, each: {time: 7d}, held: {cpus: 256, memory: 1T}}
  - {every: project, only: {qos: [normal, long]}, used: {gpus: 10000, per: year}}
