// Stores the cluster's encrypted state in a backup destination, and says what a restore from it would lack.

import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { shortList } from "../../proto/base/short-list.ts";
import type { BackupDestination } from "../../proto/gen/backups.ts";
import type { ContainerSpec } from "../../proto/gen/specs.ts";
import { shortImageName } from "../../proto/model/image/service-image.ts";
import { nodeName } from "../../proto/model/node-name.ts";
import type { Repositories } from "../../proto/model/volume/repository.ts";
import type { Store } from "../store/store.ts";
import { encryptBackup } from "./encryption.ts";
import { encodeBackup } from "./format.ts";

const IMAGES_MAX = 10;

export interface StateBackupDeps {
  readonly store: Pick<Store, "save" | "version" | "view">;
  readonly repositories: Pick<Repositories, "storeState">;
  /** This manager's node. */
  readonly nodeId: string;
  /** `imageSources.locations` of the leader. */
  readonly images: { readonly isUnpublished: (container: ContainerSpec) => boolean };
  readonly clock: Clock;
  readonly random: Random;
}

export interface StateBackup {
  readonly snapshotId: string;
  readonly sizeBytes: number;
  readonly warnings: readonly string[];
}

/** Call it on the leader. It applies no retention. */
export async function backUpClusterState(
  deps: StateBackupDeps,
  { name, passphrase, repository }: Pick<BackupDestination, "name" | "passphrase" | "repository">,
  signal: AbortSignal,
): Promise<StateBackup> {
  const { clock, random, store } = deps;
  const [cluster] = store.view().clusters.all();
  if (cluster === undefined) throw new SwarmError("Unavailable", "the cluster's state is not loaded yet");
  if (passphrase === "" || repository === undefined)
    throw new SwarmError(
      "FailedPrecondition",
      `destination ${name} has no passphrase: set it with 'tsswarm volume destination update'`,
    );
  const self = store.view().nodes.get(deps.nodeId);
  const warnings = imageWarnings(deps);
  const header = { clusterId: cluster.id, index: store.version, createdAtMs: clock.now() };
  const chunks = encryptBackup(encodeBackup(header, store.save()), passphrase, random);
  const state = { clusterId: cluster.id, node: self === undefined ? "" : nodeName(self), chunks };
  const { id, sizeBytes } = await deps.repositories.storeState(repository, state, signal);
  return { snapshotId: id, sizeBytes, warnings };
}

function imageWarnings({ images, store }: StateBackupDeps): readonly string[] {
  const lost = [...store.view().services.all()]
    .filter(({ pendingDelete }) => !pendingDelete)
    .filter(({ spec: { task } }) => task.container.localImage !== undefined || images.isUnpublished(task.container))
    .map(({ spec }) => `${shortImageName(spec.task.container)} (service ${spec.name})`)
    .sort();
  if (lost.length === 0) return [];
  return [
    `backups contain no images, and no registry is known to have ${shortList(lost, IMAGES_MAX)}: ` +
      "push them to a registry and update the services, or keep a copy with 'tsswarm save'",
  ];
}
