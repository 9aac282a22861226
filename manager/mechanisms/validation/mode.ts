// Validates a service's mode and the settings that depend on it: replicas, completions, schedule, rebalancing and the
// disconnect policy.

import { never } from "../../../proto/base/assert.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { MOVES_PER_MINUTE } from "../../../proto/fields/text-forms.ts";
import { rangeOf } from "../../../proto/fields/values.ts";
import {
  type CronSchedule,
  CronSchedule_Concurrency,
  DisconnectPolicy_Action,
  type GlobalJob,
  type ReplicatedJob,
  UpdateConfig,
} from "../../../proto/gen/specs.ts";
import { nextRun, zoneOffset } from "../../../proto/model/service/cron-next.ts";
import { parseCron } from "../../../proto/parse/cron.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { movesStopFirst } from "../../../proto/model/service/move-plan.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { isGlobal, isJob, replicasOf } from "../../../proto/model/service/mode.ts";
import { type Field, checkEnum, checkNumber, invalidField, fieldError } from "./fields.ts";

/** Throws InvalidArgument for the first invalid field. */
export function checkMode(spec: NormalizedServiceSpec): void {
  const { mode } = spec;
  switch (mode.$case) {
    case "replicatedJob":
      checkReplicatedJob({ path: "replicated_job", value: mode.value });
      break;
    case "globalJob":
      checkGlobalJob({ path: "global_job", value: mode.value });
      break;
    case "replicated":
    case "global":
      break;
    default:
      never(mode);
  }
  if (isJob(spec) && !equalValues(spec.update, UpdateConfig.create()))
    throw fieldError("update", "Jobs may not have an update config");
  checkDisconnect(spec);
  checkMoves(spec);
}

/** Only tasks of replicated services are moved. Global tasks belong to their nodes, and jobs exit on their own. */
function checkMoves(spec: NormalizedServiceSpec): void {
  const { minAvailable, rebalance } = spec;
  const replicas = replicasOf(spec);
  if (minAvailable !== undefined && replicas === undefined)
    throw fieldError(
      "min_available",
      "min-available can only be used with replicated mode: tasks of other modes are never moved",
    );
  if (rebalance?.automatic !== true) return;
  if (replicas === undefined)
    throw fieldError(
      "rebalance",
      "rebalance can only be used with replicated mode: tasks of other modes are never moved",
    );
  if (movesStopFirst(spec))
    throw fieldError(
      "rebalance",
      "rebalance needs --update-order start-first, so that moving a task does not interrupt the service",
    );
  checkNumber(
    { path: "rebalance.moves_per_minute", value: rebalance.movesPerMinute ?? DEFAULTS.rebalanceMovesPerMinute },
    MOVES_PER_MINUTE,
  );
}

function checkDisconnect(spec: NormalizedServiceSpec): void {
  const { action, replaceAfterMs } = spec.onDisconnect;
  const after = { path: "on_disconnect.replace_after_ms", value: replaceAfterMs };
  checkEnum({ path: "on_disconnect.action", value: action }, DisconnectPolicy_Action);
  checkNumber(after, rangeOf({ type: "duration" }));
  if (action === DisconnectPolicy_Action.KEEP && replaceAfterMs > 0)
    throw invalidField(after, "the keep action never replaces tasks: set it to 0, or use the replace action");
  if (isGlobal(spec) && (action !== DisconnectPolicy_Action.REPLACE || replaceAfterMs > 0))
    throw fieldError(
      "on_disconnect",
      "on-disconnect can only be used with replicated or replicated-job mode: the tasks of global services belong to their nodes and are never moved",
    );
}

function checkReplicatedJob({ path, value: job }: Field<ReplicatedJob>): void {
  if (job.schedule === undefined) return;
  checkSchedule({ path: `${path}.schedule`, value: job.schedule });
  const isPartial = job.maxConcurrent > 0 && job.maxConcurrent < job.totalCompletions;
  if (job.schedule.concurrency === CronSchedule_Concurrency.ALLOW && isPartial)
    throw fieldError(
      `${path}.max_concurrent`,
      `concurrency policy allow needs all ${job.totalCompletions} tasks of a run at once: omit --max-concurrent, or use forbid or replace`,
    );
}

function checkGlobalJob({ path, value: { schedule } }: Field<GlobalJob>): void {
  if (schedule === undefined) return;
  checkSchedule({ path: `${path}.schedule`, value: schedule });
  if (schedule.concurrency === CronSchedule_Concurrency.ALLOW)
    throw fieldError(
      `${path}.schedule.concurrency`,
      "concurrency policy allow cannot be used with global-job mode, where a node has one task: use forbid or replace",
    );
}

function checkSchedule({ path, value: schedule }: Field<CronSchedule>): void {
  checkEnum({ path: `${path}.concurrency`, value: schedule.concurrency }, CronSchedule_Concurrency);
  const cron = parseField(`${path}.expression`, () => parseCron(schedule.expression));
  const offset = parseField(`${path}.time_zone`, () => zoneOffset(schedule.timeZone));
  if (nextRun(cron, { offset, after: 0 }) === undefined)
    throw fieldError(
      `${path}.expression`,
      `invalid schedule "${schedule.expression}": no day matches it, so it would never run`,
    );
}

/** Adds the field path to a parser's error. */
function parseField<T>(path: string, read: () => T): T {
  try {
    return read();
  } catch (error) {
    if (!isSwarmError(error, "InvalidArgument")) throw error;
    throw fieldError(path, error.message);
  }
}
