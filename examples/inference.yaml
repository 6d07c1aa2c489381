# A hosted API against your own server, without training; see docs/evaluate/pilot.md. The prices are made up.
apiVersion: wafer/v1
kind: Pilot
name: inference
question: Is the hosted API as fast as our GPU server, and no more expensive at our load?
job: {data: {class: internal}}
serving: {rate: 5, tokens: 1000/200, ttft: 2s, tpot: 100ms, latency_ratio: 1, cost_ratio: 1}
candidate: {platform: api, per_million_tokens: {input: 0.25 EUR, output: 0.70 EUR}}
baseline: {platform: h100x8, costs: [{category: compute, per_system_hour: 20 EUR}]}
