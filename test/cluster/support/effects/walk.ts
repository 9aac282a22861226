// Sends a deployer's requests, and compares the other owners' objects after each.

import { mkdirSync } from "node:fs";
import { packFiles } from "../../../../deploy/client/operations/up/pack-files.ts";
import { type BackupState, type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import type { RestoreTest } from "../../../../proto/gen/restore-tests.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { type NormalizedDeployment, hasEnded } from "../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import type { TestLab } from "../test-lab.ts";
import { bound, eventually } from "../timeouts.ts";
import type { UserClient } from "../user-client.ts";
import { foreignState, storedObjects } from "./foreign-state.ts";
import { ADMIN, BANK, IMAGE, OWN, type Owner, isOwnName } from "./owners.ts";
import { ENDLESS, OWN_FAILURES, REQUESTS, type Target, anyRequest, upload } from "./requests.ts";

interface Walk {
  readonly lab: TestLab;
  readonly client: UserClient;
  readonly calls: readonly string[];
  readonly registry: string;
}

/** Returns the changes to foreign objects, and the unexpected answers for the deployer's own. */
export async function walkEffects({ calls, client, lab, registry }: Walk): Promise<readonly string[]> {
  const targetOf = await targets(lab, registry);
  const problems: string[] = [];
  await untilIdle(lab);
  let before = await foreignState(lab);
  const compare = async (cause: string): Promise<void> => {
    const now = await foreignState(lab);
    for (const line of [...before, ...now])
      if (before.has(line) !== now.has(line)) problems.push(`${cause}: ${now.has(line) ? "+" : "-"} ${line}`);
    before = now;
  };
  const bank = await targetOf(BANK);
  for (const call of calls.filter((name) => !(name in REQUESTS))) {
    await client.call(call, bound(), anyRequest(call, bank));
    await compare(call);
  }
  for (const [call, requestsFor] of Object.entries(REQUESTS))
    for (const owner of [BANK, ADMIN, OWN])
      for (const request of [requestsFor(await targetOf(owner))].flat()) {
        const answer = await (ENDLESS.includes(call)
          ? client.call(call, bound(), request)
          : client.complete(call, request));
        if (owner === OWN && !(OWN_FAILURES[call] ?? /^ok$/).test(answer)) problems.push(`${call}: ${answer}`);
        await untilIdle(lab);
        await compare(`${call} for ${owner.name} (${answer})`);
      }
  await lab.until((view) => ([...view.running()].some(isOwnName) ? undefined : true));
  await compare("the stack's removal");
  return problems;
}

async function targets(lab: TestLab, registry: string): Promise<(owner: Owner) => Promise<Target>> {
  const [local, options] = [lab.local("m2"), { signal: bound() }];
  mkdirSync(`${lab.scratch}/files`);
  const files = await packFiles(`${lab.scratch}/files`);
  const [stored] = await Array.fromAsync(local.storeFiles(upload({ ...OWN, files }), options));
  const { image } = await local.inspectImage({ ref: IMAGE }, options);
  return async (owner) => {
    const objects = await storedObjects(lab);
    const find: Target["find"] = (kind, key) => {
      const found = objects.find((each) => each[0] === kind && new RegExp(`^${owner.name}_${key}$`).test(each[1]))?.[2];
      const { id, meta, snapshotId } = found as { id: string; meta: { version: number }; snapshotId?: string };
      return { id, version: meta.version, snapshotId };
    };
    return { ...owner, find, registry, files, filesDigest: stored?.digest ?? "", imageDigest: image?.digest ?? "" };
  };
}

/** Accepted requests have their effects later, through tasks, volume jobs and the cleanup after a backup. */
async function untilIdle(lab: TestLab): Promise<void> {
  let busy: unknown;
  await eventually(
    async () => {
      busy = (await storedObjects(lab)).find(([kind, , value]) => isBusy(kind, value as never));
      return busy === undefined ? true : undefined;
    },
    () => `the end of ${JSON.stringify(busy)}`,
  );
}

function isBusy(
  kind: string,
  value: BackupState & NormalizedDeployment & RestoreTest & VolumeRestore & NormalizedTask,
): boolean {
  if (kind === "backupState") return value.manual !== undefined || value.needsCleanup;
  if (kind === "restoreTest") return value.running !== undefined;
  if (kind === "volumeRestore") return value.phase < Phase.COMPLETE;
  if (kind === "expiration") return value.state !== 0;
  if (kind === "deployment") return !hasEnded(value);
  if (kind !== "task") return kind === "volumeJob";
  const { desiredState, spec, status } = value;
  // A one-off task waits for its client.
  if (spec.oneOff !== undefined) return false;
  return desiredState === TaskState.RUNNING && status.state < TaskState.RUNNING && status.error === "";
}
