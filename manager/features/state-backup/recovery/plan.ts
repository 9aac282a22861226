// Reads a backup of the cluster's state into memory, and works out what its recovery will do. It writes nothing.

import { Readable } from "node:stream";
import type { Clock } from "../../../../proto/base/clock.ts";
import type { Random } from "../../../../proto/base/random.ts";
import { shortList } from "../../../../proto/base/text.ts";
import type { LostNode } from "../../../../proto/gen/recovery.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { isRecovering, recoveryOf } from "../../../../proto/model/recovery.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import type { Repositories } from "../../../../proto/model/volume/repository.ts";
import { dataMountsOf } from "../../../../proto/model/volume/storage.ts";
import type { ListBackupsResponse } from "../../../../proto/gen/backup-control.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { findBackups } from "../../volume-backups/list.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { withSkipped } from "../../../mechanisms/volumes/recovery/skip.ts";
import { decryptBackup } from "../encryption.ts";
import { decodeBackup } from "../format.ts";
import type { FetchedState, StateRequest } from "../from-repository.ts";
import { savedStore } from "../restore.ts";
import { sourceDestination } from "./destination.ts";
import { volumesToRecover } from "./volumes.ts";
import type { RecoveryStart } from "../request.ts";

const NAMES_MAX = 10;
const SURVIVORS =
  'if a node has survived, its volumes may be newer than these backups: to keep it with its tasks and data, use "tsswarm system restore --from" instead';

interface PlanDeps {
  /** A draft with the backup's state. */
  readonly store: Store;
  readonly repositories: Repositories;
  readonly clock: Clock;
  readonly random: Random;
}

export interface RecoveryRequest extends StateRequest {
  readonly state: Pick<FetchedState, "clusterId" | "createdAtMs" | "id" | "missingImages">;
  readonly rehearse: boolean;
  readonly skip: readonly string[];
}

export interface PlannedRecovery extends RecoveryStart {
  /** As in SourceDestination. */
  readonly needsKey: boolean;
  readonly warnings: readonly WarningText[];
}

export async function openFetchedState(clock: Clock, { chunks }: FetchedState, passphrase: string): Promise<Store> {
  return savedStore(clock, await decodeBackup(decryptBackup(Readable.from(chunks), passphrase)));
}

export async function planRecovery(
  deps: PlanDeps,
  request: RecoveryRequest,
  signal: AbortSignal,
): Promise<PlannedRecovery> {
  const { repositories, store } = deps;
  const { rehearse, skip, state } = request;
  const source = await sourceDestination({ repositories, view: store.view() }, request, signal);
  const { destination, needsKey, repository } = source;
  await store.update((tx) => tx.backupDestinations.update({ ...destination, repository }));
  const listing = await listAll(deps, destination.name, signal);
  const view = store.view();
  const { volumes, warnings } = volumesToRecover(view, { state, backups: listing.backups });
  const recovery = {
    rehearsal: rehearse,
    startedAtMs: 0,
    url: repository.url,
    backupId: state.id,
    backupAtMs: state.createdAtMs,
    lostNodes: lostNodesOf(view),
    volumes: withSkipped(volumes, skip),
    serviceIds: view.services
      .all()
      .filter(({ pendingDelete, spec }) => !pendingDelete && !isJob(spec))
      .filter(({ id }) => view.tasks.byService(id).some(({ status }) => status.state === TaskState.RUNNING))
      .map(({ id }) => id),
  };
  const { missingImages = [] } = state;
  const lacked = missingImages.map(({ name }) => name);
  const before = destination.repository?.url;
  return {
    recovery,
    repository,
    needsKey,
    missingImages,
    destinationId: destination.id,
    warnings: [
      ...(before === repository.url
        ? []
        : [asWarning("recovery-plan", `destination ${destination.name} moves from ${before} to ${repository.url}`)]),
      ...(needsKey && rehearse
        ? [asWarning("recovery-plan", "the repository lacks the nodes' key, so the nodes get the passphrase instead")]
        : []),
      ...listing.errors.map((error) =>
        asWarning("recovery-lacks", `newer backups may be missing from this plan: ${error}`),
      ),
      ...listing.warnings,
      ...warnings,
      ...(lacked.length === 0
        ? []
        : [
            asWarning(
              "recovery-lacks",
              `the backup lacks these images, so build or load those that no earlier backup provides: ${shortList(lacked, NAMES_MAX)}`,
            ),
          ]),
      ...serviceWarnings(view),
      ...(rehearse || volumes.length === 0 ? [] : [asWarning("recovery-plan", SURVIVORS)]),
    ],
  };
}

/**
 * Lists the backups of all destinations. Only the source must be readable, because the others may have been lost with
 * the cluster.
 */
async function listAll(deps: PlanDeps, source: string, signal: AbortSignal): Promise<ListBackupsResponse> {
  const listing = await findBackups(deps, { destination: "", volume: undefined, trashed: "last" }, signal);
  const [backups, errors] = [[...listing.backups], [...listing.errors]];
  if (errors.length > 0 && !backups.some(({ destination }) => destination === source))
    throw preconditionError(errors.join("; "));
  // A list that was cut short lacks the volumes that are rarely backed up.
  const copies = listing.warnings.length > 0 ? deps.store.view().volumes.all() : [];
  const listed = new Set(backups.map(({ volume }) => volume));
  for (const volume of new Set(copies.map(({ name }) => name).filter((name) => !listed.has(name)))) {
    const own = await findBackups(deps, { destination: "", volume, trashed: "last" }, signal);
    backups.push(...own.backups);
    errors.push(...own.errors);
  }
  return { ...listing, backups, errors: [...new Set(errors)] };
}

/**
 * One for each host name: the node that joined last. The backup may be from the middle of another recovery, whose lost
 * nodes are then included.
 */
function lostNodesOf(view: ReadTx): readonly LostNode[] {
  const earlier = isRecovering(view) ? (recoveryOf(view)?.lostNodes ?? []) : [];
  const nodes = view.nodes
    .all()
    .toSorted((a, b) => a.meta.createdAtMs - b.meta.createdAtMs)
    .flatMap(({ description: { hostname }, spec }) => (hostname === "" ? [] : [{ hostname, spec }]));
  const byName = new Map([...earlier, ...nodes].map((node) => [node.hostname, node]));
  return [...byName.values()].sort((a, b) => a.hostname.localeCompare(b.hostname));
}

function serviceWarnings(view: ReadTx): readonly WarningText[] {
  const about = (text: string, applies: (task: NormalizedServiceSpec["task"]) => boolean): readonly WarningText[] => {
    const names = view.services.all().flatMap(({ spec }) => (applies(spec.task) ? [spec.name] : []));
    return names.length === 0 ? [] : [asWarning("recovery-lacks", `${text}: ${shortList(names.sort(), NAMES_MAX)}`)];
  };
  return [
    ...about("new nodes have new IDs, so change the node.id constraints of these services", ({ placement }) =>
      placement.constraints.some((each) => /^\s*node\.id\s*==/i.test(each)),
    ),
    ...about("these services write to bind mounts, which backups do not contain", ({ container }) =>
      dataMountsOf(container.mounts).some(({ type }) => type === Mount_Type.BIND),
    ),
  ];
}
