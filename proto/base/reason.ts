// Why something failed or waits, as data. Code decides by a reason, and people read the message beside it. Codes and
// field names cross versions and are stored, so they never change. A newer peer can send codes that are not listed.

/** The reasons of errors, each with the names of its fields. Any caller sees them, so they say no more than the message. */
interface ErrorReasons {
  /** A deploy or removal of a stack has ended without success. */
  "deployment-failed": "stack";
  /** A deploy would change where data is stored, and the user has not agreed to that. */
  "data-changes": never;
  /** The stack of `up` or `down` belongs to another project, or may. */
  "other-project": never;
  /** A call would end backups or replicas, or remove backups. Repeating it with `losses` confirms that. */
  "protection-ends": "losses";
  /** A call would remove a protected stack or overwrite its data. Repeating it with `stack` as a typed name confirms that. */
  "stack-protected": "stack";
  /** A long operation blocks the request. `id` is for `operation wait` and `operation cancel`. */
  "operation-running": "id" | "kind";
  /** The server's release does not have the call. */
  unimplemented: never;
  /** The user's role may not make the call. `alternative` is a command that it may run. */
  "role-required": "user" | "role" | "command" | "required" | "alternative";
  "cannot-connect": never;
  "daemon-stopping": never;
  "no-leader": never;
  /** The leader changed, or the manager cannot reach it. */
  "leader-lost": never;
  /** The caller is no longer a member of the Raft group. */
  "manager-removed": never;
  "not-in-cluster": never;
  "already-in-cluster": never;
  /** The node is creating its cluster. */
  "no-cluster-yet": never;
  "worker-node": never;
  "node-locked": never;
  "no-such-image": never;
  "no-such-container": never;
  "no-such-network": never;
  /** An unfinished update may need the object again. */
  "needed-by-update": never;
  /** A service or a standalone container uses the network, so waiting does not free it. */
  "network-attached": never;
  /** A container's program cannot be executed. `errno` is a name such as ENOENT. */
  "exec-failed": "errno";
  /** The leader no longer has the lease that a volume's home wants to arm. */
  "lease-ended": never;
  /** A scrub has left a staged copy half done, so it needs a fresh one. */
  "scrub-interrupted": never;
  /** A warning: the requested period starts before the stored events. */
  "history-start": never;
}

/** The reasons in the statuses of stored objects, each with the names of its fields. */
interface StatusReasons {
  /** No decision depends on it. Any reason can have the field `shown` (proto/model/note.ts). */
  other: never;
  /** A task cannot be placed: no node fits, or its data needs an operator. */
  "no-suitable-node": never;
  "volume-obstacle": never;
  /** A task's image is being pulled, before and after the first data has arrived. */
  pulling: never;
  "pull-progress": never;
  /** A task's errors. */
  exited: never;
  unhealthy: never;
  "container-lost": never;
  "closed-ports": never;
  "host-shutdown": never;
  /** A sidecar was stopped, because the task whose network it shared has stopped or has a successor. */
  "network-lost": never;
  /** A sidecar was stopped, so that a volume that it inherits can get the files of its owner's new image. */
  "volume-refilled": never;
  /** A task is in a restored backup, but no longer on its node. */
  "ended-since-backup": never;
  "node-left": never;
  /** Why an update waits, has stopped or is incomplete. */
  probation: never;
  "canary-held": never;
  "task-failed": "taskId";
  "slots-skipped": never;
  /** A user ended a move, a volume job or a deployment. */
  cancelled: never;
  "stack-removed": never;
  /** A move failed while its source or target was down or shutting down. */
  "node-down": never;
  /** The rollback of a step has waited long for a task that may be migrating its data. */
  "rollback-held": never;
  /** The object of a deployment's step was removed meanwhile. */
  "object-removed": never;
  /** A volume job's failures that another attempt would only repeat. */
  "no-space": never;
  "volume-in-use": never;
  /** A webhook was restored without its URL. */
  "url-lost": never;
}

type FieldNames = ErrorReasons & StatusReasons;
export type ReasonCode = keyof FieldNames;
type Fields<C extends ReasonCode> = Readonly<Record<FieldNames[C], string>>;

/** The same shape as the message in reason.proto. */
export interface Reason {
  readonly code: string;
  readonly fields: Readonly<Record<string, string>>;
}

export function because<C extends ReasonCode>(
  code: C,
  ...[fields]: [FieldNames[C]] extends [never] ? [] : [Fields<C>]
): Reason {
  return { code, fields: fields ?? {} };
}

export function isReason(reason: Reason | undefined, ...codes: readonly ReasonCode[]): boolean {
  return codes.some((code) => code === reason?.code);
}

/** Returns undefined if the reason has another code. */
export function reasonFields<C extends ReasonCode>(
  reason: Reason | undefined,
  code: C,
): Partial<Fields<C>> | undefined {
  return reason?.code === code ? (reason.fields as Partial<Fields<C>>) : undefined;
}

/** Limits a reason that a node reports for a status. None of those needs fields, which could quote anything. */
export function codeOnly(reason: Reason | undefined): Reason | undefined {
  return reason && { code: /^[a-z][a-z\d-]{0,63}$/.test(reason.code) ? reason.code : "other", fields: {} };
}
