// Derives reasons from the messages of releases up to 0.3.0, which neither send nor store any. No other file may match
// tsswarm's own text. The patterns are copies of released wording, so they do not follow today's messages.

import type { Reason, ReasonCode } from "../base/reason.ts";
import { HIDDEN } from "./users/hidden.ts";

type StatusText =
  | "taskMessage"
  | "taskError"
  | "placement"
  | "progress"
  | "copyJob"
  | "node"
  | "move"
  | "capsule"
  | "webhook";

/** A named group is a field. */
const STATUSES: Readonly<Record<StatusText, readonly (readonly [RegExp, ReasonCode])[]>> = {
  taskMessage: [
    [/^pulling the image$/, "pulling"],
    [/^pulling the image/, "pull-progress"],
    [/^node shutdown$/, "host-shutdown"],
    [/^the task ended after the restored backup was made$/, "ended-since-backup"],
  ],
  taskError: [
    [/^container was lost \(the node may have rebooted\)$/, "container-lost"],
    [/^the container was lost: its shim is gone and left no exit record$/, "container-lost"],
  ],
  placement: [
    [/^no suitable node/, "no-suitable-node"],
    [/^(volume|bind mount) \S/, "volume-obstacle"],
  ],
  progress: [
    [/^(service \S+: )?update paused after its canary/, "canary-held"],
    // Only the first line gives the cause. Later ones are about the rollback.
    [/^.*?termination of task (?<taskId>\w+)/, "task-failed"],
    [/^\w+ completed.* except for/, "slots-skipped"],
    [/^cancelled by /, "cancelled"],
    [/ is removing the stack$/, "stack-removed"],
  ],
  copyJob: [
    [/\bspace\b/i, "no-space"],
    [/\bin use\b/i, "volume-in-use"],
  ],
  node: [[/^the node has left the cluster$/, "node-left"]],
  move: [[/^it was cancelled$/, "cancelled"]],
  capsule: [[/^unhealthy/, "unhealthy"]],
  webhook: [[/^its URL was not in the backup/, "url-lost"]],
};

/** For a status without a reason: an older release wrote it, or an older manager has dropped the field. */
export function olderStatusReason(kind: StatusText, text: string): Reason | undefined {
  for (const [pattern, code] of STATUSES[kind]) {
    const match = pattern.exec(text);
    if (match !== null) return { code, fields: { ...match.groups } };
  }
  return undefined;
}

const SHOWN_ERRORS: readonly RegExp[] = [
  /^task: non-zero exit \(\d+\)(: out of memory( \(its limit is \d+ MiB\))?|: killed by signal \d+( \(\w+\))?)?$/,
  /^(|no suitable node \([\w ;-]*\)|container was lost \(the node may have rebooted\))$/,
];

/** The parts that updates and deployments put before a cause. */
const LEAD_INS: readonly RegExp[] = [
  /^not done after \w+: /,
  /^(failed to \w+ )?(network|secret|config|service|task) [\w.-]+: /,
  /^(its previous spec was restored, with )?\d+\/\d+ (running|completed); /,
  /^update in progress: [\w.-]+ is not running yet: /,
  /^update paused because its canary [^:]*; it cannot be rolled back: /,
  /^(update|rollback) (paused|rolled back) due to failure or early termination of task \w+(: |; |$)/,
  /^(update|rollback) (paused|rolled back) because task [\w.-]+ \(\w+\) is not running [\w .]+: /,
];

/** Complete messages that name only tasks, nodes and authors. */
const STATES: readonly RegExp[] = [
  /^((update|rollback) (in progress|paused by hand|completed)|manually requested rollback|scheduled|not run again)$/,
  /^((update|rollback) completed except for|update paused after its canary|cancelled by) .*$/,
  /^update (in progress: its canary gets|(paused|rolled back) because its canary) (?!.*cannot be rolled back).*$/,
  /^[^:]* is removing the stack$/,
];

const CAUSES =
  /^(timed out|its tasks have not stopped|\d+\/\d+ (running|completed)|it (is still \w+|failed|has not started|was removed during the \w+))$/;

/** What viewers see of a task's error. */
export function olderShownError(error: string): string {
  if (SHOWN_ERRORS.some((pattern) => pattern.test(error))) return error;
  return error.startsWith("task: unhealthy container") ? `task: unhealthy container: ${HIDDEN}` : HIDDEN;
}

/** What viewers see of the text of an update, a deployment or one of its steps. */
export function olderShownText(text: string): string {
  if (STATES.some((pattern) => pattern.test(text))) return text;
  let rest = text;
  for (const pattern of [...LEAD_INS, ...LEAD_INS]) rest = rest.replace(pattern, "");
  return text.slice(0, text.length - rest.length) + (CAUSES.test(rest) ? rest : olderShownError(rest));
}
