// The job that gives a plain volume a size. It copies the files into a staged btrfs file system while the containers run.
// The final job copies the rest once they have stopped, and swaps the two copies.

import { join } from "node:path";
import { syncFileSystem } from "../../native/index.ts";
import { assert } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { SwarmError, hasReason, preconditionError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";
import { retry } from "../../proto/base/retry.ts";
import { printBytes } from "../../proto/base/units.ts";
import type { ConvertWork } from "../../proto/gen/volume-jobs.ts";
import { kindOf } from "./backends.ts";
import { StagedTarget } from "./btrfs/auto/staged-target.ts";
import { createLive } from "./btrfs/live.ts";
import { checkMountable } from "./copy-rules.ts";
import type { LocalVolumes } from "./local.ts";
import { DATA } from "./record.ts";
import { checkStack } from "./request.ts";
import { rsyncPath } from "./rsync/command.ts";
import { earlyPass, finalPass, openLocalCopy } from "./rsync/local-copy.ts";
import { precopy } from "./rsync/mirror.ts";
import { checkPlain } from "./rsync/plain.ts";
import type { JobHandler, JobRun } from "./types.ts";
import { packList, unpackList } from "./carried-list.ts";

/** How often the final job checks whether the tasks have stopped. The leader limits the wait. */
const IDLE_CHECK_MS = 100;

interface ConvertDeps {
  readonly volumes: LocalVolumes;
  readonly clock: Clock;
}

export function convertHandler(deps: ConvertDeps): JobHandler {
  return {
    async run(run) {
      const { volume: name, work } = run.job;
      assert(work?.$case === "convert", "the job is a conversion");
      const { record } = deps.volumes.copies.find(name);
      // The job is repeated after a restart, and its staged copy is then the old one.
      if (kindOf(record) === "sized") return {};
      if (work.value.stack !== "") checkStack(record, work.value.stack);
      checkPlain(record);
      checkMountable(record);
      rsyncPath();
      await convert(deps, run, work.value);
      return {};
    },
  };
}

async function convert({ clock, volumes }: ConvertDeps, run: JobRun, work: ConvertWork): Promise<void> {
  const { copies, staging } = volumes;
  const { job, signal } = run;
  const { path, record } = copies.find(job.volume);
  const { name } = record;
  checkNoStandalone(volumes, name);
  const template = { ...record, options: work.options, awaitsLimit: work.stack !== "" };
  const target = new StagedTarget(await volumes.sized(), work.stagedId, template);
  const { pool, staged } = await target.open(signal);
  if (!(await pool.hasLive())) await createLive(pool, signal);
  await pool.mountData(signal);
  const tooSmall = (cause?: unknown): SwarmError =>
    new SwarmError(
      "ResourceExhausted",
      `its files do not fit into ${printBytes(pool.capacityBytes)} with room to spare: choose a larger size`,
      { cause, reason: because("no-space") },
    );
  const checkSpace = async (needBytes: number): Promise<void> => {
    await target.fitMore(needBytes, signal);
    if (needBytes > pool.capacityBytes) throw tooSmall();
  };
  const onProgress = (doneBytes: number): void => run.progress({ doneBytes });
  const request = { from: join(path, DATA), path: staged.path, room: { checkSpace }, what: `volume ${name}` };
  const copy = await openLocalCopy({ ...request, mayClone: false, onProgress }, signal);
  const fill = async (pass: () => Promise<void>): Promise<void> => {
    try {
      await pass();
    } catch (error) {
      if (!isDiskFull(error)) throw error;
      // The files have grown during the pass, or need more metadata than their sizes suggest.
      if (await target.enlarge(signal)) return fill(pass);
      throw tooSmall(error);
    }
    await syncFileSystem(copy.mirror.data, signal);
    await target.fitMore(0, signal);
    // A task that cannot write would fail on the new volume, also after a rollback.
    if (await pool.isNearlyFull()) throw tooSmall();
  };
  if (!work.final) return precopy(clock, () => fill(() => earlyPass(copy, signal)));
  const changed = (): SwarmError =>
    preconditionError("a process on the node wrote to it during the final copy: stop that process");
  const finish = async (): Promise<void> => {
    await fill(() => finalPass(copy, changed, signal));
    await copy.mirror.close();
    const list = await packList(copies.find(name));
    if (list !== undefined) await unpackList(list, staged);
    await staging.complete(work.stagedId);
    // The update may have failed while this node was cut off, and must then have no later effect.
    await run.confirm();
  };
  const retryIf = (error: unknown): boolean => hasReason(error, "volume-in-use");
  await retry({ clock, signal, delay: IDLE_CHECK_MS, retryIf }, async () => {
    checkNoStandalone(volumes, name);
    await copies.swap({ name, stagedId: work.stagedId, finish }, signal);
  });
}

/** The leader stops only tasks. */
function checkNoStandalone({ copies }: LocalVolumes, name: string): void {
  const id = copies.standaloneOn(name);
  if (id !== undefined) throw preconditionError(`container ${id} uses it: stop it there with "tsswarm stop ${id}"`);
}
