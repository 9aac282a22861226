// Begins a migration: plans it, records it and prepares tsswarm. Docker's services are not touched yet.

import { invalid, isSwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { systemRandom } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { FileKindName } from "../../../proto/model/secrets/files.ts";
import type { CredentialEnv } from "../../client/operations/registry/credentials.ts";
import { filesOf } from "../plan/objects.ts";
import { planGroup, unmovedGroups } from "../plan/plan.ts";
import { section } from "../plan/text.ts";
import { type Migration, type Side, readRecords, saveRecord } from "../record.ts";
import { readCluster, readSwarm } from "../survey.ts";
import { prepare } from "./prepare.ts";
import type { Move, MoveOptions } from "./side.ts";
import { undo } from "./steps.ts";

export interface MigrateRequest extends MoveOptions {
  /** All stacks of one group. */
  readonly stacks: readonly string[];
  readonly target: Side;
  /** Services that must not run in both clusters at once, although they have no data. */
  readonly stopFirst: readonly string[];
  /** The settings to move without. */
  readonly ignore?: readonly string[];
  readonly credentialEnv: CredentialEnv | undefined;
}

export async function begin(move: Move & MigrateRequest): Promise<Migration> {
  const { client, hosts, ignore = [], stacks, stopFirst } = move;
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
  const { losses, obstacles } = plan.findings;
  if ([...losses].some((setting) => !ignore.includes(setting)))
    obstacles.add(
      `tsswarm cannot apply some settings, which "tsswarm migrate plan" lists: to move without them, add --ignore ${[...losses].join()}`,
    );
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

export function checkGroup(group: readonly string[], { stacks, target }: MigrateRequest): void {
  const command = `"tsswarm migrate ${target === "docker" ? "back" : "stack"} ${group.join(" ")}"`;
  if (stacks.some((stack) => !group.includes(stack)))
    throw invalid(`move one group of stacks at a time: run ${command}`);
  if (group.some((stack) => !stacks.includes(stack)))
    throw invalid(`${group.join(", ")} share a network or a volume, and move together: run ${command}`);
}
