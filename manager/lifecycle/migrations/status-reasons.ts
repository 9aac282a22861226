// Adds reasons to the statuses that releases up to 0.3.0 stored, which have only a text. The patterns are copies of
// released wording, so they do not follow today's messages. No other file may match tsswarm's own text.

import type { Reason, ReasonCode } from "../../../proto/base/reason.ts";
import type { TaskStatus } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import type { Migration } from "./migration.ts";

/** The first match counts. A named group is a field of the reason. */
type Patterns = readonly (readonly [RegExp, ReasonCode])[];

const PLACEMENT: Patterns = [
  [/^no suitable node/, "no-suitable-node"],
  [/^(volume|bind mount) \S/, "volume-obstacle"],
];
const TASK_MESSAGES: Patterns = [
  [/^pulling the image$/, "pulling"],
  [/^pulling the image/, "pull-progress"],
  [/^node shutdown$/, "host-shutdown"],
  [/^the task ended after the restored backup was made$/, "ended-since-backup"],
];
const TASK_ERRORS: Patterns = [
  [/^container was lost \(the node may have rebooted\)$/, "container-lost"],
  [/^the container was lost: its shim is gone and left no exit record$/, "container-lost"],
  [
    /^task: non-zero exit \(\d+\)(: out of memory( \(its limit is \d+ MiB\))?|: killed by signal \d+( \(\w+\))?)?$/,
    "exited",
  ],
];
const PROGRESS: Patterns = [
  [/^(service \S+: )?update paused after its canary/, "canary-held"],
  // Only the first line gives the cause. Later ones are about the rollback.
  [/^.*?termination of task (?<taskId>\w+)/, "task-failed"],
  [/^\w+ completed.* except for/, "slots-skipped"],
  [/^cancelled by /, "cancelled"],
  [/ is removing the stack$/, "stack-removed"],
];
const NODES: Patterns = [[/^the node has left the cluster$/, "node-left"]];
const MOVES: Patterns = [[/^it was cancelled$/, "cancelled"]];

/** The texts of updates and deployments that quote nothing, so that viewers may see them. */
const SHOWN: readonly RegExp[] = [
  /^((update|rollback) (in progress|paused by hand|completed)|manually requested rollback|scheduled|not run again)$/,
  /^((update|rollback) completed except for|update paused after its canary|cancelled by) .*$/,
];

export const STATUS_REASONS: Migration = {
  name: "reasons of statuses",
  level: 5,
  when: "at once",
  changes: {
    task: (task) => ({ ...task, status: { ...task.status, why: task.status.why ?? taskReason(task.status) } }),
    node: (node) => ({
      ...node,
      status: { ...node.status, why: node.status.why ?? match(NODES, node.status.message) },
    }),
    service: ({ updateStatus: status, ...service }) => ({
      ...service,
      updateStatus: status && {
        ...status,
        why: status.why ?? progressReason(status.message),
        whyStopped: status.whyStopped ?? progressReason(status.reason),
      },
    }),
    deployment: (deployment) => ({ ...deployment, why: deployment.why ?? progressReason(deployment.reason) }),
    deploymentStep: (step) => ({ ...step, why: step.why ?? progressReason(step.message) }),
    volumeMove: (move) => ({ ...move, why: move.why ?? match(MOVES, move.error) }),
  },
};

function taskReason({ error, message, state }: TaskStatus): Reason | undefined {
  if (state < TaskState.ASSIGNED) return match(PLACEMENT, error);
  return match(TASK_MESSAGES, message) ?? match(TASK_ERRORS, error);
}

function progressReason(text: string): Reason | undefined {
  const found = match(PROGRESS, text);
  const isShown = SHOWN.some((pattern) => pattern.test(text));
  if (found === undefined && !isShown) return undefined;
  return { code: found?.code ?? "other", fields: { ...found?.fields, shown: isShown ? text : HIDDEN } };
}

function match(patterns: Patterns, text: string): Reason | undefined {
  for (const [pattern, code] of patterns) {
    const found = pattern.exec(text);
    if (found !== null) return { code, fields: { ...found.groups } };
  }
  return undefined;
}
