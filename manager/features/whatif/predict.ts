// Predicts what the failure of nodes would do, from one copy of the leader's state. Writes nothing.

import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import type { StatsMessage } from "../../../proto/gen/figures.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import { Impact_Outcome, type Scenario } from "../../../proto/gen/whatif.ts";
import { isDown } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { hasRegistered } from "../../../proto/model/registered.ts";
import { isFailed, isServing } from "../../../proto/model/task/state.ts";
import type { MemberInfo } from "../../lifecycle/nodes/members.ts";
import { quorumImpact } from "../../lifecycle/nodes/quorum.ts";
import { withNodes } from "../../lifecycle/nodes/stranded.ts";
import { compareText } from "../../../proto/base/text.ts";
import { simulateOutage } from "../simulation/dry-run-outage.ts";
import { type DryRunOptions, copyState } from "../simulation/dry-run.ts";
import { Tables } from "../../persistence/store/tables.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { type Images, hasImages, imageImpacts } from "./images.ts";
import { type Measured, measure, memoryImpacts } from "./memory.ts";
import { relayImpact, routerImpact } from "./network.ts";
import { type Outage, nodeNames } from "./outage.ts";
import { type Selection, eachNodeAndZone } from "./select.ts";
import { serviceImpacts } from "./services.ts";
import { sharedStorageImpacts } from "./shared-storage.ts";
import { volumeImpacts } from "./volumes.ts";

export interface WhatIfDeps extends DryRunOptions {
  readonly members: () => readonly MemberInfo[];
  /** The routers that are up. There are none without routes. */
  readonly routerIds: () => readonly string[];
  readonly isRelay: (nodeId: string) => boolean;
  readonly images: Images;
  /** The current stats of all nodes, with their services. */
  readonly stats: (signal: AbortSignal) => AsyncIterable<StatsMessage>;
}

/** What all scenarios of a request share. */
interface Present extends Pick<Outage, "before" | "baseline" | "now"> {
  readonly measured: Measured;
  readonly canStart: (task: NormalizedTask, failedIds: readonly string[]) => boolean;
}

interface Manner {
  /** A manager that shuts down keeps its vote until it has handed over its tasks, even if the quorum is lost then. */
  readonly isShutdown?: boolean;
}

/** Less than a call's timeout, so that the caller gets the advice. */
const TIMEOUT_MS = 50_000;
const RECONNECT_MS = 10_000;
const POLL_MS = 250;
const SERVICES_PER_TURN = 50;
const KINDS = ["quorum", "service", "volume", "image", "capacity", "routes", "relay"];

/** The nodes fail together. Throws ResourceExhausted if it takes too long. */
export function predict(
  deps: WhatIfDeps,
  nodeIds: readonly string[],
  signal: AbortSignal,
  manner: Manner = {},
): Promise<Scenario> {
  const selection = { ...manner, name: nodeNames(deps.view, nodeIds), nodeIds };
  return withTimeLimit(deps, signal, async (stop) =>
    scenarioOf(deps, { ...(await observe(deps, stop)), ...selection }, stop),
  );
}

/** Each node fails on its own, and then each zone. Throws ResourceExhausted if it takes too long. */
export function predictEach(deps: WhatIfDeps, signal: AbortSignal): Promise<Scenario[]> {
  return withTimeLimit(deps, signal, async (stop) => {
    const present = await observe(deps, stop);
    const scenarios: Scenario[] = [];
    for (const selection of eachNodeAndZone(present.before))
      scenarios.push(await scenarioOf(deps, { ...present, ...selection }, stop));
    return scenarios;
  });
}

async function observe(deps: WhatIfDeps, signal: AbortSignal): Promise<Present> {
  await untilNodesAreKnown(deps, signal);
  const measured = await measure(deps.stats(signal));
  const now = deps.clock.now();
  const tables = new Tables();
  await copyState(deps, tables, signal);
  const joining = tables.reads.nodes.all().filter((node) => !hasRegistered(node));
  const before = withNodes({ ...tables.reads, version: 0 }, new Map(joining.map(({ id }) => [id, undefined])));
  const isSound = soundVersions(before);
  const canStart: Present["canStart"] = (task, failedIds) =>
    isSound(task) && hasImages(deps.images, task.spec.container, failedIds);
  const baseline = await simulateOutage(
    { ...deps, view: before, startAtMs: now },
    (task) => canStart(task, []),
    signal,
  );
  return { before, baseline, now, measured, canStart };
}

/** After an election, a node that has not reconnected may already be dead, so it cannot count as a survivor. */
async function untilNodesAreKnown({ clock, view }: WhatIfDeps, signal: AbortSignal): Promise<void> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const ids = view.nodes
      .all()
      .flatMap((node) => (hasRegistered(node) && node.status.state === NodeStatus_State.UNKNOWN ? node.id : []));
    if (ids.length === 0) return;
    if (waitedMs >= RECONNECT_MS)
      throw preconditionError(
        `the status of ${nodeNames(view, ids)} is unknown: try again when "tsswarm node ls" shows Ready or Down`,
      );
    await clock.sleep(POLL_MS, signal);
  }
}

/** A version of a service that has failed, and runs nowhere, is not expected to start. */
function soundVersions(view: ReadTx): (task: NormalizedTask) => boolean {
  const versionOf = ({ serviceId, specVersion }: NormalizedTask): string => `${serviceId} ${specVersion}`;
  const failed = new Set(
    view.tasks
      .all()
      .filter(({ status }) => isFailed(status.state))
      .map(versionOf),
  );
  for (const task of view.tasks.all()) if (isServing(task)) failed.delete(versionOf(task));
  return (task) => !failed.has(versionOf(task));
}

async function scenarioOf(
  deps: WhatIfDeps,
  input: Present & Selection & Manner,
  signal: AbortSignal,
): Promise<Scenario> {
  const { before, baseline, isShutdown = false, name, nodeIds, now } = input;
  const quorum = quorumImpact(deps.members(), nodeIds);
  const keepsQuorum = quorum?.outcome !== Impact_Outcome.LOST;
  const hasQuorum = keepsQuorum || isShutdown;
  const failed = before.nodes.all().filter((node) => nodeIds.includes(node.id) && !isDown(node));
  const failedIds = failed.map(({ id }) => id);
  const down = { state: NodeStatus_State.DOWN, downAtMs: now };
  const cut = withNodes(
    before,
    new Map(failed.map((node) => [node.id, { ...node, status: { ...node.status, ...down } }])),
  );
  const canStart = (task: NormalizedTask): boolean => input.canStart(task, failedIds);
  const after = hasQuorum
    ? await simulateOutage({ ...deps, view: cut, startAtMs: now, isShutdown }, canStart, signal)
    : cut;
  const outage = { now, failedIds, hasQuorum, before, baseline, cut, after };
  const impacts = [
    quorum,
    routerImpact(outage, deps.routerIds()),
    relayImpact({ ...outage, hasQuorum: keepsQuorum }, before.nodes.all().find(({ id }) => deps.isRelay(id))?.id),
    ...volumeImpacts(outage),
    ...memoryImpacts(outage, input.measured),
  ].filter((impact) => impact !== undefined);
  for (const [index, service] of before.services.all().entries()) {
    if (index % SERVICES_PER_TURN === 0) await deps.clock.sleep(0, signal);
    if (service.pendingDelete) continue;
    impacts.push(
      ...serviceImpacts(outage, service),
      ...sharedStorageImpacts(outage, service),
      ...imageImpacts(outage, service, deps.images),
    );
  }
  impacts.sort(
    (a, b) => b.outcome - a.outcome || KINDS.indexOf(a.kind) - KINDS.indexOf(b.kind) || compareText(a.name, b.name),
  );
  return { name, nodeIds, impacts };
}

async function withTimeLimit<T>(
  { clock }: WhatIfDeps,
  signal: AbortSignal,
  work: (stop: AbortSignal) => Promise<T>,
): Promise<T> {
  using limit = childSignal(signal);
  const message = `the prediction took more than ${TIMEOUT_MS / 1_000} seconds: try one node at a time with "tsswarm whatif --down NODE"`;
  const cancel = clock.after(TIMEOUT_MS, () => limit.abort(new SwarmError("ResourceExhausted", message)));
  try {
    return await work(limit.signal);
  } finally {
    cancel();
  }
}
