// The operations that move stacks from Docker to tsswarm and back. One that fails returns them to where they were.

import { errorText, invalid, isSwarmError, notFound, preconditionError, rewrap } from "../../proto/base/errors.ts";
import { systemRandom } from "../../proto/base/random.ts";
import { newId } from "../../proto/model/ids.ts";
import type { FileKindName } from "../../proto/model/secrets/files.ts";
import type { OnProgress, OperationClient } from "../client/operation.ts";
import type { CredentialEnv } from "../client/operations/registry/credentials.ts";
import { findHosts } from "./hosts.ts";
import { whileLocked } from "./lock.ts";
import { isMarked } from "./move/docker-specs.ts";
import { prepare } from "./move/prepare.ts";
import { type Move, type MoveEvent, type MoveOptions, say } from "./move/side.ts";
import { SIDES, advance, opposite, retire, undo } from "./move/steps.ts";
import { checkReturn, turn } from "./move/turn.ts";
import { stackOf } from "./plan/groups.ts";
import { filesOf } from "./plan/objects.ts";
import { planGroup, unmovedGroups } from "./plan/plan.ts";
import { section, stateText } from "./plan/text.ts";
import { type Migration, type Side, readRecords, saveRecord } from "./record.ts";
import { readCluster, readSwarm } from "./survey.ts";

export interface MigrateRequest extends MoveOptions {
  /** All stacks of one group. */
  readonly stacks: readonly string[];
  readonly target: Side;
  /** Services that must not run in both clusters at once, although they have no data. */
  readonly stopFirst: readonly string[];
  readonly credentialEnv: CredentialEnv | undefined;
}

export async function migrate(
  client: OperationClient,
  request: MigrateRequest,
  onProgress: OnProgress<MoveEvent>,
): Promise<void> {
  const { stacks, target } = request;
  const hosts = await findHosts(client);
  await whileLocked(client, hosts, async (locked) => {
    const move = { ...request, client: locked, hosts, onProgress };
    const migration = await resume(move, await findRecord(move, request));
    if (migration !== undefined) await complete(move, migration);
    say(move, `${SIDES[target].title} runs ${stacks.join(", ")}`);
  });
}

/** Returns the migration to the requested target, or undefined if Docker already has the stacks for good. */
async function resume(move: Move & MigrateRequest, found: Migration | undefined): Promise<Migration | undefined> {
  const { stacks, target } = move;
  // In these two cases, Docker runs the stacks and only the cleanup is left. A new move needs a new plan.
  if (found?.phase === "prepare") await undo(move, found);
  else if (found?.phase === "retire" && found.target === "docker") await retire(move, found);
  else if (found !== undefined) {
    if (found.phase === "done") await (target === "docker" ? checkReturn : checkDeployed)(move, found);
    return found.target === target ? found : turn(move, found, target);
  }
  if (target === "tsswarm") return begin(move);
  await checkInDocker(move, stacks);
  return undefined;
}

async function checkDeployed({ client }: Move, { services, stacks }: Migration): Promise<void> {
  const deployed = (await readCluster(client)).services;
  if (deployed.some(({ spec }) => services.some(({ name }) => name === spec.name))) return;
  throw preconditionError(
    `${stacks.join(", ")} moved, and was then removed from tsswarm: deploy it again, or run "tsswarm migrate back ${stacks.join(" ")}"`,
  );
}

async function findRecord({ client }: Move, request: MigrateRequest): Promise<Migration | undefined> {
  const found = (await readRecords(client)).find(({ stacks }) =>
    stacks.some((stack) => request.stacks.includes(stack)),
  );
  if (found !== undefined) checkGroup(found.stacks, request);
  return found;
}

function checkGroup(group: readonly string[], { stacks, target }: MigrateRequest): void {
  const command = `"tsswarm migrate ${target === "docker" ? "back" : "stack"} ${group.join(" ")}"`;
  if (stacks.some((stack) => !group.includes(stack)))
    throw invalid(`move one group of stacks at a time: run ${command}`);
  if (group.some((stack) => !stacks.includes(stack)))
    throw invalid(`${group.join(", ")} share a network or a volume, and move together: run ${command}`);
}

async function checkInDocker({ client, hosts }: Move, stacks: readonly string[]): Promise<void> {
  const { services } = await readSwarm(client, hosts);
  for (const stack of stacks) {
    const own = services.filter((service) => stackOf(service) === stack);
    if (own.length === 0 || own.some(({ Spec }) => isMarked(Spec)))
      throw notFound(`no migration of stack ${stack} is on record`);
  }
}

async function begin(move: Move & MigrateRequest): Promise<Migration> {
  const { client, hosts, stacks, stopFirst } = move;
  const clusters = { hosts, swarm: await readSwarm(client, hosts), cluster: await readCluster(client) };
  const groups = unmovedGroups(clusters, await readRecords(client));
  const unknown = stacks.find((stack) => !groups.some((each) => each.stacks.includes(stack)));
  const group = groups.find((each) => each.stacks.includes(stacks[0] ?? ""));
  if (unknown !== undefined || group === undefined)
    throw notFound(`Docker has no stack ${unknown} to move: "tsswarm migrate plan" lists the stacks`);
  checkGroup(group.stacks, move);
  const stranger = stopFirst.find((name) => !group.services.some(({ Spec }) => Spec.Name === name));
  if (stranger !== undefined) throw invalid(`invalid --stop-first "${stranger}": these stacks have no such service`);
  const plan = await planGroup(client, clusters, group);
  const { obstacles } = plan.findings;
  if (obstacles.size > 0)
    throw preconditionError(`cannot move ${stacks.join(", ")}\n${section("Obstacles", obstacles).trimEnd()}`);
  const missing = (kind: FileKindName): readonly string[] =>
    filesOf({ swarm: clusters.swarm, services: plan.services }, kind).flatMap(({ Spec }) =>
      clusters.cluster.names[kind].has(Spec.Name) ? [] : Spec.Name,
    );
  const migration = await saveRecord(client, {
    stacks: group.stacks,
    services: [],
    copies: [],
    created: { network: plan.networks.map(({ name }) => name), secret: missing("secret"), config: missing("config") },
    nodeIds: clusters.swarm.hosts.map(({ node }) => node.id),
    attemptId: newId(systemRandom),
    target: "tsswarm",
    phase: "prepare",
    owner: "docker",
    serving: "docker",
  });
  const copies = plan.copies.map(({ labels, name, nodeId }) => ({ name, nodeId, labels }));
  try {
    const prepared = await prepare(move, { clusters, plan, migration: { ...migration, copies } });
    const services = prepared.map((each) => ({
      ...each,
      stopsFirst: each.stopsFirst || stopFirst.includes(each.name),
    }));
    return await saveRecord(client, { ...migration, services, copies, phase: "copy" });
  } catch (error) {
    if (isSwarmError(error) && !client.signal.aborted) await undo(move, migration);
    throw error;
  }
}

async function complete(move: Move, migration: Migration): Promise<void> {
  const { client } = move;
  const latest = async (): Promise<Migration> =>
    (await readRecords(client)).find(({ stacks }) => stacks.join() === migration.stacks.join()) ?? migration;
  const unfinished = async (error: unknown): Promise<never> => {
    if (!isSwarmError(error) || client.signal.aborted) throw error;
    const state = await latest().catch(() => migration);
    throw rewrap(error, `${errorText(error)}\n${state.stacks.join(", ")}: ${stateText(state)}`);
  };
  const healthy = await advance(move, migration).catch(async (error: unknown) => {
    if (!isSwarmError(error) || client.signal.aborted) throw error;
    const source = opposite(migration.target);
    move.onProgress({ kind: "warning", message: `Failed: ${errorText(error)}` });
    say(move, `Returning to ${SIDES[source].title}`);
    const returning = async (): Promise<void> =>
      retire(move, await advance(move, await turn(move, await latest(), source)));
    await returning().catch(unfinished);
    throw preconditionError(
      `the move has failed, and ${SIDES[source].title} runs ${migration.stacks.join(", ")} again: ${errorText(error)}`,
    );
  });
  await retire(move, healthy).catch(unfinished);
}
