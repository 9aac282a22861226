// The operations that move stacks from Docker to tsswarm and back. One that fails returns them to where they were.

import { errorText, isSwarmError, notFound, preconditionError, rewrap } from "../../proto/base/errors.ts";
import { asWarning } from "../../proto/base/warning.ts";
import type { OnProgress, OperationClient } from "../client/operation.ts";
import { stackOf } from "./docker-types.ts";
import { findHosts } from "./hosts.ts";
import { whileLocked } from "./lock.ts";
import { type MigrateRequest, begin, checkGroup } from "./move/begin.ts";
import { isMarked } from "./move/docker-specs.ts";
import { type Move, type MoveEvent, say } from "./move/side.ts";
import { SIDES, advance, opposite, retire, undo } from "./move/steps.ts";
import { checkReturn, turn, withRedeployed } from "./move/turn.ts";
import { runningInDocker, stateText } from "./plan/text.ts";
import { type Migration, readRecords } from "./record.ts";
import { readServices, readSwarm } from "./survey.ts";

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
    const [other] = migration?.phase === "done" ? runningInDocker(migration, await readSwarm(locked, hosts)) : [];
    if (other !== undefined)
      throw preconditionError(
        `Docker also runs ${other}, which has not moved: deploy it to tsswarm, and remove it from Docker`,
      );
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
    let migration = found;
    if (found.owner === "tsswarm" && found.target === "tsswarm") {
      const swarm = await readSwarm(move.client, move.hosts);
      if (found.serving === "tsswarm") migration = withRedeployed(found, swarm);
      if (target === "docker") await checkReturn(move, migration, swarm);
      else if (found.phase === "done") await checkDeployed(move, found);
    }
    return found.target === target ? migration : turn(move, migration, target);
  }
  if (target === "tsswarm") return begin(move);
  await checkInDocker(move, stacks);
  return undefined;
}

async function checkDeployed({ client }: Move, { services, stacks }: Migration): Promise<void> {
  const deployed = await readServices(client);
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

async function checkInDocker({ client, hosts }: Move, stacks: readonly string[]): Promise<void> {
  const { services } = await readSwarm(client, hosts);
  for (const stack of stacks) {
    const own = services.filter((service) => stackOf(service) === stack);
    if (own.length === 0 || own.some(({ Spec }) => isMarked(Spec)))
      throw notFound(`no migration of stack ${stack} is on record`);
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
    move.onProgress({ kind: "warning", message: asWarning("progress", `Failed: ${errorText(error)}`) });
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
