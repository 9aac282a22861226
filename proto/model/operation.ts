// The kinds of long operations (operations.proto).

/** If several operations block a request, its error names the one whose kind comes first here. */
export const OPERATION_KINDS = [
  "upgrade",
  "reboot",
  "migration",
  "deploy",
  "update",
  "drain",
  "move",
  "restore",
  "conversion",
  "failover",
  "activation",
  "growth",
  "backup",
  "restore-test",
  "cluster-restore",
  "recovery",
  "replacement",
  "role-change",
  "ca-rotation",
] as const;

export type OperationKind = (typeof OPERATION_KINDS)[number];
