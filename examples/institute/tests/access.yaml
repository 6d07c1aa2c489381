# Cases for `wafer policy test`. A case without a user or groups is about any user.
apiVersion: wafer/v1
kind: PolicyTests
cases:
  - {name: anyone may use the cloud, action: submit, pool: gpu, expect: allow, approvers: 0}
  - {name: confidential data needs training, action: submit, label: confidential, expect: deny}
  - name: personal data needs one approver
    gids: [5001]
    action: submit
    label: confidential+personal
    pool: wafer
    expect: allow
    approvers: 1
  - {name: health data needs two, gids: [5001], action: submit, label: confidential+special, expect: allow, approvers: 2}
  - {name: personal data stays on campus, action: submit, label: internal+personal, pool: gpu, expect: deny}
  - {name: personal data is not exported, action: read, own: true, label: internal+personal, export: true, expect: deny}
  - {name: stewards classify, gids: [5002], action: classify, label: restricted, expect: allow}
  - {name: approvers approve, gids: [5003], action: approve, label: restricted, expect: allow, approvers: 2}
  - {name: approvers do not approve their own jobs, gids: [5003], action: approve, own: true, expect: deny}
  - {name: a steward cannot also approve, gids: [5002, 5003], action: approve, expect: deny}
  - {name: operators cannot read results, user: root, action: read, expect: deny}
