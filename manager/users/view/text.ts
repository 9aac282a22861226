// What viewers see of error messages, which can quote commands, options and the output of containers. Only messages that
// are known to quote none of these are shown, so a new or reworded message is hidden.

import type { TaskStatus } from "../../../proto/gen/objects.ts";
import { BECAUSE_CANARY, CANARY_IN_PROGRESS } from "../../../proto/model/routes/canary-text.ts";
import { CANCELLED_BY, IS_REMOVING } from "../../../proto/model/service/stack.ts";
import { AFTER_CANARY, EXCEPT_FOR, ON_PROBATION } from "../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isPulling, failedToPull, LOST_CONTAINER } from "../../../proto/model/task/status.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { CLOSED_PORTS_TEXT } from "../../../proto/model/routes/closed-ports.ts";
import type { Reason } from "../../../proto/base/reason.ts";

/** Fields that are not listed here may quote what the text hides. */
export function reasonMask({ code, fields }: Reason): Reason {
  return { code, fields: Object.fromEntries(Object.entries(fields).filter(([name]) => name === "shown")) };
}

const UNHEALTHY = "task: unhealthy container";

const TASK_ERRORS: readonly RegExp[] = [
  /^task: non-zero exit \(\d+\)(: out of memory( \(its limit is \d+ MiB\))?|: killed by signal \d+( \(\w+\))?)?$/,
  /^no suitable node \([\w ;-]*\)$/,
  CLOSED_PORTS_TEXT,
];

/** The parts that updates and deployments put before a cause. */
const LEAD_INS: readonly RegExp[] = [
  /^not done after \w+: /,
  /^(failed to \w+ )?(network|secret|config|service|task) [\w.-]+: /,
  /^(its previous spec was restored, with )?\d+\/\d+ (running|completed); /,
  /^update in progress: [\w.-]+ is not running yet: /,
  new RegExp(`^update paused ${BECAUSE_CANARY} [^:]*; it cannot be rolled back: `),
  /^(update|rollback) (paused|rolled back) due to failure or early termination of task \w+(: |; |$)/,
  /^(update|rollback) (paused|rolled back) because task [\w.-]+ \(\w+\) is not running [\w .]+: /,
];

/** Complete messages that name only tasks, nodes and authors. */
const STATES: readonly RegExp[] = [
  /^((update|rollback) (in progress|paused by hand|completed)|manually requested rollback)$/,
  new RegExp(`^((update|rollback) completed ${EXCEPT_FOR} |update paused ${AFTER_CANARY} |${CANCELLED_BY}).*$`),
  new RegExp(`^(${CANARY_IN_PROGRESS}|update (paused|rolled back) ${BECAUSE_CANARY}) (?!.*cannot be rolled back).*$`),
  new RegExp(`^(update|rollback) in progress: ${ON_PROBATION} [\\w.]+$`),
  new RegExp(`^[^:]*${IS_REMOVING}$`),
  /^(\d+\/\d+ (running|completed)|scheduled|not run again)$/,
];

const CAUSES =
  /^(timed out|its tasks have not stopped|service [\w.-]+ has not released its data|\d+\/\d+ (running|completed)|it (is still \w+|failed|has not started|was removed during the \w+))$/;

/** Returns undefined if the error may quote something. */
function knownError(error: string): string | undefined {
  if (error === "" || error === LOST_CONTAINER || TASK_ERRORS.some((pattern) => pattern.test(error))) return error;
  return error.startsWith(UNHEALTHY) ? `${UNHEALTHY}: ${HIDDEN}` : undefined;
}

/** Keeps the errors of a task without a node. The scheduler and the allocator write them, from names and numbers. */
export function taskError(error: string, status: Pick<TaskStatus, "state" | "message"> | undefined): string {
  if (status !== undefined && status.state < TaskState.ASSIGNED) return error;
  return knownError(error) ?? `${failureOf(status)}: ${HIDDEN}`;
}

function failureOf(status: Pick<TaskStatus, "state" | "message"> | undefined): string {
  if (status !== undefined && (isPulling(status) || failedToPull(status))) return "failed to pull the image";
  if (status?.state === TaskState.REJECTED) return "failed to prepare the container";
  return status?.state === TaskState.FAILED ? "failed to run the container" : "error";
}

/** For the message or reason of an update, a deployment or one of its steps. */
export function progressText(text: string): string {
  if (STATES.some((pattern) => pattern.test(text))) return text;
  let rest = text;
  for (const pattern of [...LEAD_INS, ...LEAD_INS]) rest = rest.replace(pattern, "");
  const cause = CAUSES.test(rest) ? rest : (knownError(rest) ?? HIDDEN);
  return text.slice(0, text.length - rest.length) + cause;
}

/** For a fixed text that may be followed by a colon and an error, such as that of a Redis server. */
export function withoutCause(text: string): string {
  return text.replace(/: .*/s, `: ${HIDDEN}`);
}
