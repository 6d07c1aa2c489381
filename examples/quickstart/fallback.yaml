# When a job of ./quickstart moves to its fallback pool. See waferd.policies(5).
apiVersion: wafer/v1
kind: Fallback
serial: 1

when: [NO_HEALTHY_SYSTEM]
after: 2s # the default is 10m, which leaves time for a reboot
