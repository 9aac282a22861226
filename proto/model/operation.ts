// The kinds of long operations (operations.proto).

export const OPERATION_KINDS = [
  "deploy",
  "update",
  "drain",
  "move",
  "backup",
  "restore",
  "restore-test",
  "failover",
  "activation",
  "growth",
  "conversion",
  "cluster-restore",
  "recovery",
  "ca-rotation",
  "role-change",
  "replacement",
  "upgrade",
  "reboot",
  "migration",
] as const;

export type OperationKind = (typeof OPERATION_KINDS)[number];
