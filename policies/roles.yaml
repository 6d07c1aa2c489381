# Roles and permissions. Anything that this file does not permit is denied. See waferd.policies(5).
#
#   own      actions on the user's own jobs
#   project  actions on jobs of the binding's projects
#   all      actions on all jobs, and on systems, queues and the record of denied requests
#
# Once a binding names a project, submitting to it requires such a binding, or `submit` under `all`.
#
# After each change, increase `serial` and run: systemctl reload waferd
apiVersion: wafer/v1
kind: Roles
serial: 1

roles:
  - name: engineer
    clearance: internal
    own: [submit, show, read, hold, release, cancel, requeue, resume, update, checkpoint]
    all: [systems]

  # Project members see the status of each other's jobs, but not their logs or checkpoints.
  - name: member
    clearance: internal
    own: [submit, show, read, hold, release, cancel, requeue, resume, update, checkpoint]
    project: [show]
    all: [systems]

  # Operators cannot read logs or checkpoints.
  - name: operator
    all: [show, hold, release, cancel, requeue, systems, operate, queues, reserve,
          audit]

  # Administrators have every permission, including priority p0.
  - name: admin
    clearance: restricted
    all: [submit, urgent, show, read, hold, release, cancel, requeue, resume, update, checkpoint,
          systems, operate, queues, reserve, audit, classify, approve, erase]

  # Stewards register and classify datasets. Lowering a class needs a second person.
  - name: steward
    clearance: restricted
    all: [show, systems, classify]

  # Approvers decide the requests that approvals.yaml calls for, but never their own.
  - name: approver
    clearance: restricted
    all: [show, systems, approve]

  # Custodians erase data and set legal holds.
  - name: custodian
    all: [show, systems, erase]

  - name: auditor
    all: [show, systems, audit]

bindings:
  - {role: engineer, everyone: true}
  - {role: admin, uids: [0]}
# - {role: operator, groups: [wafer-operators]}
# - {role: member, groups: [nlp], projects: [nlp]}
# - {role: auditor, users: [anna], not_after: "2027-01-01T00:00:00Z"}
# - {role: steward, groups: [data-stewards]}
# - {role: approver, groups: [data-protection]}

# Separation of duties: nobody holds more than one of these roles.
# separate:
#   - roles: [auditor, admin, approver]
