# Which jobs wait for approvers. The highest number among the matching rules applies.
apiVersion: wafer/v1
kind: Approvals
serial: 1

rules:
  - {categories: [personal], approvers: 1}
  - {categories: [special], approvers: 2} # for example, health data
  - {class: restricted, approvers: 2}

decide_within: 7d
valid_for: 30d

# The accounts of one person count as one approver:
# same_person:
#   - users: [LOGIN, LOGIN-admin]
