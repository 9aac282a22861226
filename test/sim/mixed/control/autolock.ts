// Turns autolock on and off, and rotates the unlock key. A manager that restarts waits for an operator, who has discarded
// the keys before the one that the manager last confirmed. Its disk must open with a remaining key, and not without one.

import { followUnlockKey } from "../../../../manager/features/autolock/follow.ts";
import { theCluster } from "../../../../manager/persistence/store/lookups.ts";
import { autolockOf, unlockKeyStatus } from "../../../../manager/lifecycle/cluster/unlock-key.ts";
import type { ReadTx } from "../../../../manager/persistence/store/tx.ts";
import { defined } from "../../../../proto/base/assert.ts";
import { isEnvelope } from "../../../../proto/base/envelope.ts";
import { SwarmError, isSwarmError } from "../../../../proto/base/errors.ts";
import { UpdateClusterRequest } from "../../../../proto/gen/control.ts";
import { DiskLock } from "../../../../proto/model/autolock/disk-lock.ts";
import { LOCAL } from "../../../support/clusters/network-control.ts";
import type { ManagerHooks } from "../../machine.ts";
import type { Command, Feature, World } from "../feature.ts";
import type { Identity } from "./identity.ts";
import { callLeader } from "./leader-calls.ts";
import { lockFile, readText } from "./lock-file.ts";
import { rewriteDeps } from "./log-rewrite.ts";

/** The share of its turns in which the feature changes the key. */
const CHANGE_RATE = 0.25;
const UNLOCK_MAX_MS = 1_500;

export function autolock(world: World, identities: ReadonlyMap<string, Identity>): Feature {
  const { fail, fork, trace } = world;
  const random = fork();
  /** By generation. Empty while autolock is off. */
  const keys = [""];
  /** Generations by node ID. */
  const confirmed = new Map<string, number>();
  const unsynced = new Set<string>();
  let unlocks = 0;
  const look = (view: ReadTx): void => {
    const { generation, key } = autolockOf(view);
    keys.splice(generation, Infinity, key);
    for (const { id, unlockKeyGeneration = 0 } of view.nodes.all()) confirmed.set(id, unlockKeyGeneration);
  };
  const change: Command = async ({ control, store }) => {
    if (random.float() > CHANGE_RATE) return;
    const { meta, spec } = theCluster(store.view());
    const rotateUnlockKey = spec.autolock === true && random.float() < 0.6;
    const isOn = rotateUnlockKey || spec.autolock !== true;
    trace(rotateUnlockKey ? "rotate the unlock key" : `set autolock to ${isOn}`);
    const request = UpdateClusterRequest.create({ version: meta.version, rotateUnlockKey });
    await control.updateCluster({ ...request, spec: { ...spec, autolock: isOn } }, LOCAL);
  };
  const unlock: ManagerHooks["unlock"] = async ({ dir, disk, process: { clock, name } }, signal) => {
    const lock = new DiskLock(lockFile(disk, name, unsynced), random);
    await lock.load().catch(unwritable);
    const keyRing = await readText(disk, `${dir}/keys.json`);
    const retained = keys.slice(confirmed.get(name));
    if (keyRing !== undefined && !retained.includes("") && !(lock.isLocked && isEnvelope(keyRing)))
      fail(`the disk of ${name} opens without an unlock key`);
    if (lock.isLocked) {
      trace(`${name} waits for its unlock key`);
      await clock.sleep(random.float() ** 3 * UNLOCK_MAX_MS, signal);
      if (!retained.some((key) => opens(lock, key))) fail(`the disk of ${name} needs a discarded unlock key`);
      unlocks += 1;
    } else if (keyRing === undefined) await lock.create(keys.at(-1) ?? "").catch(unwritable);
    return lock;
  };
  const run: ManagerHooks["run"] = (daemon, signal) => {
    const { historyStore: history, log, name: nodeId, process } = daemon.running;
    const identity = defined(identities.get(nodeId), "a manager's identity");
    const catchUp = async (): Promise<boolean> =>
      (await Promise.allSettled([log.readBarrier(signal)]))[0].status === "fulfilled";
    const confirm = (generation: number): Promise<unknown> =>
      process.receive(
        callLeader(world, ({ services }) => services.membership.confirmUnlockKey({ generation }, identity.context)),
      );
    const lock = defined(daemon.lock, "the lock");
    return followUnlockKey(
      { ...rewriteDeps(daemon, identities), lock, history, nodeId, random, catchUp, confirm },
      signal,
    );
  };
  return {
    manager: { unlock, run },
    commands: [change],
    look,
    restored: look,
    phases: {
      "autolock: turning on": (view) => keys.at(-2) === "" && isPending(view),
      "autolock: rotating the key": (view) => !keys.slice(-2).includes("") && isPending(view),
      "autolock: turning off": (view) => keys.at(-1) === "" && isPending(view),
    },
    situations: () => ({ "managers unlocked": unlocks }),
    isRetrying: isPending,
    restProblem: (view) => (isPending(view) ? "a manager has not applied the unlock key" : undefined),
  };
}

function unwritable(error: unknown): never {
  throw isSwarmError(error)
    ? error
    : new SwarmError("Unavailable", "the lock file cannot be written", { cause: error });
}

function isPending(view: ReadTx): boolean {
  return unlockKeyStatus(view, []).pending.length > 0;
}

function opens(lock: DiskLock, key: string): boolean {
  try {
    lock.unlock(key);
  } catch (error) {
    if (!isSwarmError(error, "PermissionDenied", "InvalidArgument")) throw error;
  }
  return !lock.isLocked;
}
