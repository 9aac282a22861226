// Stores the cluster's encrypted state in a backup destination, with the images that only the cluster has.

import { createHmac } from "node:crypto";
import type { Clock } from "../../../proto/base/clock.ts";
import { preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { WarningText } from "../../../proto/base/warning.ts";
import type { BackupDestination, MissingImage } from "../../../proto/gen/backups.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { Repositories } from "../../../proto/model/volume/repository.ts";
import { type BackupImagesDeps, type IncludedImages, withBackupImages } from "../image-transfers/backup.ts";
import type { Store } from "../../persistence/store/store.ts";
import { encryptBackup } from "./encryption.ts";
import { encodeBackup } from "./format.ts";
import { openBackupImages } from "./from-repository.ts";

export interface StateBackupDeps {
  readonly store: Pick<Store, "save" | "version" | "view">;
  readonly repositories: Pick<Repositories, "fetchBlob" | "fetchState" | "list" | "storeState">;
  /** This manager's node. */
  readonly nodeId: string;
  /** Absent on a manager without an image store. */
  readonly images?: BackupImagesDeps | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

export interface StateBackup {
  readonly snapshotId: string;
  readonly sizeBytes: number;
  readonly missingImages: readonly MissingImage[];
  readonly warnings: readonly WarningText[];
}

/** Call it on the leader. It applies no retention. */
export async function backUpClusterState(
  deps: StateBackupDeps,
  { name, passphrase, repository }: Pick<BackupDestination, "name" | "passphrase" | "repository">,
  signal: AbortSignal,
): Promise<StateBackup> {
  const { clock, random, store } = deps;
  const [cluster] = store.view().clusters.all();
  if (cluster === undefined) throw unavailable("the cluster's state is not loaded yet");
  if (passphrase === "" || repository === undefined)
    throw preconditionError(`destination ${name} has no passphrase: set it with 'tsswarm volume destination update'`);
  const self = store.view().nodes.get(deps.nodeId);
  // The key is derived instead of random, so it rarely changes, and the repository can deduplicate the files that it
  // encrypts.
  const filesKey = createHmac("sha256", cluster.rootCa.caKeyPem).update(`project files ${passphrase}`).digest("hex");
  const save = async ({ exported, missingImages, warnings }: IncludedImages): Promise<StateBackup> => {
    const header = {
      clusterId: cluster.id,
      index: store.version,
      createdAtMs: clock.now(),
      imageCatalog: exported?.catalog,
      filesKey: exported && filesKey,
      missingImages,
    };
    const chunks = encryptBackup(encodeBackup(header, store.save()), passphrase, random);
    const state = {
      clusterId: cluster.id,
      node: self === undefined ? "" : nodeName(self),
      chunks,
      imagesDir: exported?.dir,
    };
    const { id, sizeBytes } = await deps.repositories.storeState(repository, state, signal);
    return { snapshotId: id, sizeBytes, missingImages, warnings };
  };
  if (deps.images === undefined) return save({ missingImages: [], warnings: [] });
  const previous = store
    .view()
    .backupStates.byVolume("")
    .find(({ destinationName }) => destinationName === name);
  return withBackupImages(
    deps.images,
    {
      use: save,
      previous,
      filesKey,
      open: (ref) => openBackupImages(deps.repositories, { repository, passphrase, ref }, signal),
    },
    signal,
  );
}
