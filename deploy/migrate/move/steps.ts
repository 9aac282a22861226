// Carries a recorded migration to its target. Both directions take the same steps, and the record is saved before each
// one that depends on the last, so a command can continue or turn around from wherever another was interrupted.

import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { CopyDockerVolumeRequest_Step as Step } from "../../../proto/gen/migrate.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import { volumeNames } from "../plan/copies.ts";
import { bindsDockerSocket } from "../plan/service.ts";
import { type Migration, type Side, removeRecord, saveRecord } from "../record.ts";
import { DOCKER_SIDE } from "./docker-side.ts";
import { hold, releaseHolds } from "./helper.ts";
import { endSharing, sharePorts } from "./ports.ts";
import { removeCreated } from "./prepare.ts";
import { removeExport } from "./secrets.ts";
import { type ClusterSide, type Move, namesOf, say } from "./side.ts";
import { TSSWARM_SIDE } from "./tsswarm-side.ts";
import { copyVolumes, removeVolumes } from "./volumes.ts";

export const SIDES: Readonly<Record<Side, ClusterSide>> = { docker: DOCKER_SIDE, tsswarm: TSSWARM_SIDE };

/** For the requests that the old tasks have in progress. */
const DRAIN_MS = 3_000;
/** A proxy that reads Docker's API needs time to find its backends. Traefik polls every 15 seconds. */
const DISCOVERY_MS = 20_000;

export function opposite(side: Side): Side {
  return side === "docker" ? "tsswarm" : "docker";
}

/** Resolves once the target is healthy. `retire` does the rest. */
export async function advance(move: Move, from: Migration): Promise<Migration> {
  let migration = from;
  const to = SIDES[migration.target];
  if (migration.phase === "copy") migration = await handOver(move, migration);
  if (migration.phase !== "start") return migration;
  await (migration.serving === migration.target ? trySharing : sharePorts)(move, migration);
  say(move, `Starting the services in ${to.title}`);
  const discovers = migration.services.some(({ spec }) => bindsDockerSocket(spec));
  const { monitorMs = discovers ? DISCOVERY_MS : DEFAULTS.updateMonitorMs } = move;
  await to.start({ ...move, monitorMs }, migration);
  return saveRecord(move.client, { ...migration, phase: "retire", serving: migration.target });
}

/** A node that has failed must neither keep the owner's services down, nor leave a second writer running. */
function trySharing(move: Move, migration: Migration): Promise<void> {
  return sharePorts(move, migration).catch((error: unknown) => {
    if (!isSwarmError(error) || move.client.signal.aborted) throw error;
    move.onProgress({ kind: "warning", message: asWarning("migrate-ports", `WARNING: ${errorText(error)}`) });
  });
}

async function handOver(move: Move, planned: Migration): Promise<Migration> {
  const { services, serving, target } = planned;
  const [from, to] = [SIDES[opposite(target)], SIDES[target]];
  // After a failure, the target still has what no service writes, and its readers keep serving.
  const names = volumeNames(services.filter(({ stopsFirst }) => stopsFirst || serving !== target));
  const withOutdated = (migration: Migration): Migration => ({
    ...migration,
    copies: migration.copies.filter(({ isDeleted, name }) => isDeleted !== true && names.includes(name)),
  });
  // Data can move at any time until its writers have stopped.
  const locate = async (): Promise<Migration> => saveRecord(move.client, await from.locate(move, planned));
  const early = withOutdated(await locate());
  await sharePorts(move, early);
  if (early.copies.length > 0) say(move, `Copying ${namesOf(early.copies)} while ${from.title} runs`);
  await copyVolumes(move, early, Step.PRECOPY);
  // The target has tasks only if an earlier attempt failed, or someone has started them. Their volumes are replaced.
  const users = services.filter((each) => each.stopsFirst || each.volumes.some(({ name }) => names.includes(name)));
  await to.stop(move, early, users);
  if (target === "tsswarm") await removeVolumes(move, early);
  await locate();
  const stopping = services.filter(({ stopsFirst }) => stopsFirst);
  const paused = namesOf(stopping.filter(({ isIdle }) => !isIdle));
  if (paused !== "") say(move, `Stopping ${paused} in ${from.title}`);
  await from.stop(move, early, stopping);
  const migration = await locate();
  const outdated = withOutdated(migration);
  if (outdated.copies.length > 0) say(move, "Copying the last changes");
  await copyVolumes(move, outdated, Step.FINAL);
  // Docker's volume may be new on this node.
  if (target === "docker") await hold(move, migration);
  await copyVolumes(move, outdated, Step.INSTALL);
  return saveRecord(move.client, { ...migration, phase: "start", owner: target });
}

/** Switches the ports, stops the other side and cleans up. Once it is done, it only stops what has started again. */
export async function retire(move: Move, migration: Migration): Promise<void> {
  const { client } = move;
  const { phase, services, target } = migration;
  const from = SIDES[opposite(target)];
  if (phase !== "done") say(move, `Switching the ports to ${SIDES[target].title}`);
  await (phase === "done" ? trySharing : sharePorts)(move, migration);
  if (phase !== "done") await client.clock.sleep(DRAIN_MS, client.signal);
  say(move, `Stopping the remaining services in ${from.title}`);
  await from.stop(move, migration, services);
  await endSharing(move, migration);
  await copyVolumes(move, migration, Step.DISCARD);
  if (target === "tsswarm") await saveRecord(client, { ...migration, phase: "done" });
  else await undo(move, migration);
}

/** Removes what the migration has added to both clusters. Docker must have the data, and tsswarm no services. */
export async function undo(move: Move, migration: Migration): Promise<void> {
  await removeExport(move);
  await removeVolumes(move, migration);
  await removeCreated(move, migration);
  await releaseHolds(move, migration);
  await removeRecord(move.client, migration);
}
