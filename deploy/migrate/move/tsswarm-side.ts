// Starts a group's services in tsswarm, and stops them by removing them.

import { childSignal } from "../../../proto/base/abort.ts";
import { unlessCode } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { StackSpec } from "../../../proto/gen/stacks.ts";
import { newId } from "../../../proto/model/ids.ts";
import { type NormalizedTask, normalizeTask } from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { TaskState, isServing, isTerminal } from "../../../proto/model/task/state.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { readSnapshot, retry } from "../../client/follow.ts";
import { UNDOING, confirmingLosses } from "../../client/operations/confirm-losses.ts";
import { specCall } from "../../client/operations/service/images.ts";
import { sendStack } from "../../client/operations/stack/send.ts";
import { followDeployment, watchSteps } from "../../client/operations/stack/wait.ts";
import { all } from "../hosts.ts";
import type { Migration, MovedService } from "../record.ts";
import { readServices, readVolumes } from "../survey.ts";
import { type ClusterSide, type Health, type Move, namesOf, until, untilHealthy } from "./side.ts";
import { locateData } from "./tsswarm-data.ts";

export const TSSWARM_SIDE: ClusterSide = { title: "tsswarm", locate: locateData, stop, start };

async function stop(move: Move, _migration: Migration, services: readonly MovedService[]): Promise<void> {
  const { client } = move;
  const control = await client.control();
  // An interrupted command may have left a deployment that would still create them.
  await all(stacksOf(services), async (stack) => {
    await retry(client, () => control.cancelDeployment({ stack, requestId: "" }, client)).catch(
      unlessCode("NotFound", "FailedPrecondition"),
    );
    await untilDeployed(move, stack);
  });
  const existing = (await readServices(client)).filter(({ spec }) => services.some(({ name }) => name === spec.name));
  await all(existing, ({ id }) =>
    confirmingLosses(UNDOING, (confirmedLosses) =>
      retry(client, () => control.removeService({ ref: id, confirmedLosses }, client)),
    ).catch(unlessCode("NotFound")),
  );
  await untilGone(move, services);
}

function untilGone(move: Move, services: readonly MovedService[]): Promise<void> {
  return until(move, async () => {
    const live = (await tasksOf(move, services)).filter(
      ({ status }) => status.state >= TaskState.ASSIGNED && !isTerminal(status.state),
    );
    return live.length === 0
      ? undefined
      : `tsswarm has not stopped ${namesOf(live.map(({ serviceName }) => ({ name: serviceName })))}`;
  });
}

async function untilDeployed({ client }: Move, name: string): Promise<void> {
  await watchSteps(client, { name, requestId: "" }, () => undefined).catch(unlessCode("NotFound"));
}

async function start(move: Move, migration: Migration): Promise<void> {
  const copies = migration.copies.filter(({ isDeleted }) => isDeleted !== true);
  const services = migration.services.filter(({ isRemoved }) => isRemoved !== true);
  const { client, onProgress, timeoutMs } = move;
  const control = await client.control();
  // The leader must know where the data is before it places a task.
  await until(move, async () => {
    const volumes = await readVolumes(client);
    const unknown = copies.filter(
      ({ name, nodeId }) => !volumes.some((copy) => copy.name === name && copy.nodeId === nodeId),
    );
    return unknown.length === 0 ? undefined : `the leader has no report of volume ${namesOf(unknown)}`;
  });
  await all(stacksOf(services), (stack) => untilDeployed(move, stack));
  const existing = (await readServices(client)).map(({ spec }) => spec.name);
  const missing = services.filter(({ name }) => !existing.includes(name));
  await untilGone(move, missing);
  const { jobs = [], others = [] } = Object.groupBy(missing, ({ spec }) => (isJob(spec) ? "jobs" : "others"));
  using starting = childSignal(client.signal);
  const abortable = { ...client, signal: starting.signal };
  const deploy = async (name: string): Promise<void> => {
    const requestId = newId(systemRandom);
    const listed = others
      .filter(({ stack }) => stack === name)
      .map(({ spec }) => ({ spec, dependsOn: [], preDeploy: false }));
    const stack = { ...StackSpec.create(), name, services: listed };
    await sendStack(abortable, stack, { requestId, timeoutMs, noRollback: true, isTakeover: true }, () => undefined);
    await followDeployment(
      abortable,
      { name, requestId },
      (event) => event.kind !== "deployed" && !starting.signal.aborted && onProgress(event),
    );
  };
  const healthy = (): Promise<void> => untilHealthy({ ...move, client: abortable }, () => healthOf(move, services));
  await all([...stacksOf(others).map((name) => () => deploy(name)), healthy], (run) =>
    run().catch((error: unknown) => starting.abort(error)),
  );
  starting.signal.throwIfAborted();
  await all(jobs, ({ spec }) =>
    retry(client, () => control.createService({ spec, halted: true }, specCall(client))).catch(
      unlessCode("AlreadyExists"),
    ),
  );
}

async function healthOf(move: Move, services: readonly MovedService[]): Promise<Health> {
  const control = await move.client.control();
  const listed = await collectPages(control.listServices({ filters: [] }, move.client));
  const active = services.filter(({ isIdle, spec }) => !isIdle && !isJob(spec));
  const problems = active.flatMap(({ name, spec }) => {
    const found = listed.services.find(({ service }) => service?.spec?.name === name && !service.pendingDelete);
    const { desiredTasks = 1, runningTasks = 0 } = found ?? {};
    const wanted = spec.mode.$case === "global" ? Math.max(1, desiredTasks) : desiredTasks;
    return runningTasks >= wanted ? [] : `tsswarm runs ${runningTasks} of ${wanted} tasks of ${name}`;
  });
  return { problem: problems[0], taskIds: (await tasksOf(move, active)).filter(isServing).map(({ id }) => id) };
}

async function tasksOf({ client }: Move, services: readonly MovedService[]): Promise<readonly NormalizedTask[]> {
  return (await readSnapshot(client, ["task"]))
    .flatMap(({ object }) => (object?.$case === "task" ? normalizeTask(object.value) : []))
    .filter(({ serviceName }) => services.some(({ name }) => name === serviceName));
}

function stacksOf(services: readonly MovedService[]): readonly string[] {
  return [...new Set(services.map(({ stack }) => stack))];
}
