# Policies for a small institute with its own pool (wafer) and rented GPUs (gpu).
# docs/site/governance.md walks through them. Try: wafer policy test examples/institute
#
# The bindings use numbers so that the example loads on any host. Write `groups: [NAME]` at your site.
apiVersion: wafer/v1
kind: Roles
serial: 2 # above that of the installed file, so that a reload accepts it

roles:
  - name: engineer
    clearance: internal
    own: [submit, show, read, hold, release, cancel, requeue, resume, update, checkpoint]
    all: [systems]

  # Staff who have had data-protection training.
  - name: researcher
    clearance: confidential
    own: [submit, show, read, hold, release, cancel, requeue, resume, update, checkpoint]

  # Stewards keep the catalog, and approvers decide requests. Neither can read logs or checkpoints.
  - name: steward
    clearance: restricted
    all: [show, classify]
  - name: approver
    clearance: restricted
    all: [show, approve]

  # Custodians erase data and set legal holds.
  - name: custodian
    all: [show, erase]

  - name: operator
    all: [show, hold, release, cancel, requeue, operate, queues, reserve, audit]
  - name: auditor
    all: [show, audit]

bindings:
  - {role: engineer, everyone: true}
  - {role: researcher, gids: [5001]}
  - {role: steward, gids: [5002]}
  - {role: approver, gids: [5003]}
  - {role: auditor, gids: [5004]}
  - {role: custodian, gids: [5005]}
  - {role: operator, uids: [0]}

# A user in several of these groups holds only the first role.
separate:
  - roles: [auditor, operator, steward, approver, custodian]
