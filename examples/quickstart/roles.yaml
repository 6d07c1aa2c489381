# Who may do what in ./quickstart. See waferd.policies(5).
#
# One user plays every part, so each binding applies to everyone, and the project decides the role.
# At your site, write `groups: [NAME]` or `users: [NAME]`.
apiVersion: wafer/v1
kind: Roles
serial: 1

roles:
  - name: engineer
    clearance: internal
    own: [submit, show, read, cancel]
  - name: researcher
    clearance: confidential
    own: [submit, show, read, cancel]

  # These cannot submit jobs or read their results.
  - name: steward
    clearance: confidential
    all: [classify]
  - name: operator
    all: [show, systems, operate]
  - name: auditor
    all: [show, audit]

bindings:
  - {role: engineer, everyone: true, projects: [web]}
  - {role: researcher, everyone: true, projects: [clinic]}
  - {role: steward, everyone: true}
  - {role: operator, everyone: true}
  - {role: auditor, everyone: true}
