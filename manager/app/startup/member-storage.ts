// Opens or creates a manager's log for each way of starting: restart, new cluster, join, and forced new cluster. Each
// function returns open storage with nothing running on it.

import { join } from "node:path";
import type { Disk } from "../../../proto/base/disk.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import type { GroupManagerOptions, JoinGroupRequest } from "../types.ts";
import type { BootstrapResult } from "../../lifecycle/membership/bootstrap.ts";
import { createGroup } from "../../lifecycle/membership/initial-state.ts";
import { requestJoin } from "../../lifecycle/membership/join-group.ts";
import type { ManagerNetwork } from "../../mechanisms/peers/network.ts";
import type { ManagerLink } from "../../mechanisms/peers/peers.ts";
import type { Member } from "../../persistence/replication/membership.ts";
import { nodeDisk } from "../../persistence/replication/storage/node-disk.ts";
import { RaftStorage, type RaftStorageOptions } from "../../persistence/replication/storage/raft-storage.ts";
import { forceNewCluster } from "../../persistence/replication/replicated-log-offline.ts";
import type { Store } from "../../persistence/store/store.ts";
import { revocationEntries } from "../../features/state-backup/suspend-users.ts";

/** Returns undefined if the log is missing or empty. */
export async function openExistingStorage(
  options: GroupManagerOptions,
  signal: AbortSignal,
): Promise<RaftStorage | undefined> {
  const storage = await RaftStorage.open(storageOptions(options), signal);
  if (storage === undefined || storage.lastIndex() > 0) return storage;
  await storage.close();
  return undefined;
}

export async function createClusterStorage(
  options: GroupManagerOptions,
  founded: { readonly draft: Store; readonly made: BootstrapResult },
  signal: AbortSignal,
): Promise<RaftStorage> {
  const { draft, made } = founded;
  await discardUnused(options, signal);
  await options.lock?.create(made.unlockKey);
  const self = { nodeId: made.nodeId, addr: options.advertiseAddr };
  return createGroup(storageOptions(options), { draft, self, clusterId: made.clusterId }, signal);
}

export async function createJoinStorage(
  options: GroupManagerOptions & { readonly network: ManagerNetwork },
  request: JoinGroupRequest,
  signal: AbortSignal,
): Promise<{ readonly storage: RaftStorage; readonly contacts: readonly Member[] }> {
  const { advertiseAddr, clock, logger, network, random } = options;
  const { clusterId, managers, nodeId } = request;
  await discardUnused(options, signal);
  const connect = (addr: string): ManagerLink => network.connect(addr);
  const requested = { connect, managers, addr: advertiseAddr, clock, random, logger: logger.child("join") };
  const { clusterId: joined, members, raftId } = await requestJoin(requested, signal);
  if (joined !== clusterId)
    throw preconditionError(
      `managers ${managers.join(", ")} belong to cluster ${joined}, but this node belongs to cluster ${clusterId}`,
    );
  const storage = await RaftStorage.create(
    storageOptions(options),
    { meta: { raftId, nodeId, clusterId }, hard: { term: 0, vote: 0, commit: 0 }, entries: [] },
    signal,
  );
  return { storage, contacts: members.filter((member) => member.raftId !== raftId) };
}

export async function openForcedStorage(options: GroupManagerOptions, signal: AbortSignal): Promise<RaftStorage> {
  const storage = await RaftStorage.open(storageOptions(options), signal);
  if (storage === undefined)
    throw preconditionError(
      `${join(options.stateDir, "manager")} has no Raft log: this node was not a manager, so it cannot force a new cluster`,
    );
  try {
    await forceNewCluster(storage, {
      self: { addr: options.advertiseAddr },
      ifIncomplete: () => revocationEntries(storage, options.clock.now()),
    });
  } catch (error) {
    await storage.close();
    throw error;
  }
  return storage;
}

export function storageOptions(options: GroupManagerOptions): RaftStorageOptions {
  const { disk = nodeDisk, lock, logger, random, segmentBytes, stateDir } = options;
  return {
    disk,
    lock,
    random,
    dir: join(stateDir, "manager"),
    logger: logger.child("log"),
    ...(segmentBytes !== undefined && { segmentBytes }),
  };
}

/** Deletes the log if it is empty. */
async function discardUnused(options: GroupManagerOptions, signal: AbortSignal): Promise<void> {
  const storage = await RaftStorage.open(storageOptions(options), signal);
  if (storage === undefined) return;
  const isUnused = storage.lastIndex() === 0;
  await storage.close();
  const { disk, dir } = storageOptions(options);
  if (isUnused) await discardLog(disk, dir);
}

/** Deletes an empty log, which is left by a node that stopped while joining. `dir` is the manager's state directory. */
async function discardLog(disk: Disk, dir: string): Promise<void> {
  for (const directory of [`${dir}/wal`, `${dir}/snap`]) {
    await disk.makeDir(directory);
    for (const name of await disk.list(directory)) await disk.remove(`${directory}/${name}`);
    await disk.syncDir(directory);
  }
}
