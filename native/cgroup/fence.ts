// A fence is a parent cgroup that a guard process (native/volume/guard.h) freezes at a deadline. Thawing a container's
// own cgroup does not undo that, and a container that is created meanwhile starts frozen. It uses the v2 freezer, also on
// hybrid hosts, because SIGKILL then works without a thaw.

import { lstatSync, mkdirSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Clock } from "../../proto/base/clock.ts";
import { preconditionError } from "../../proto/base/errors.ts";
import { defaultVolumePath } from "../binaries.ts";
import { bootTimeMs } from "../boot-clock.ts";
import { signalSupervisor, startSupervisor, supervisorPid } from "../supervisor.ts";
import { readControl, readNumber, writeControl } from "./files.ts";
import type { Cgroup, CgroupDriver } from "./types.ts";

/** Starts the name of a fence's cgroup. */
export const FENCE_PREFIX = "volume-";
const FREEZE = "cgroup.freeze";
const DEADLINE = "deadline";
const POLL_MS = 20;

export interface FenceOptions {
  readonly cgroups: CgroupDriver;
  /** The cgroup's path. */
  readonly path: string;
  /** The guard's own directory, in the run directory. */
  readonly dir: string;
  readonly clock: Clock;
}

/** Whether the cgroup is in a frozen fence. */
export function isFenced({ v2Dir }: Cgroup): boolean {
  return v2Dir?.includes(`/${FENCE_PREFIX}`) === true && readNumber(dirname(v2Dir), FREEZE) === 1;
}

export async function removeEmptyFence(cgroups: CgroupDriver, path: string, signal: AbortSignal): Promise<void> {
  if (cgroups.children(path).length === 0) await cgroups.find(path)?.remove(signal);
}

export class Fence {
  readonly #options: FenceOptions;
  readonly #file: string;

  constructor(options: FenceOptions) {
    this.#options = options;
    this.#file = join(options.dir, DEADLINE);
  }

  get isExpired(): boolean {
    return !(bootTimeMs() < Number(readControl(this.#options.dir, DEADLINE)?.split("\n")[0]));
  }

  /** Whether the deadline is from `setDeadline`. */
  get isFixed(): boolean {
    return lstatSync(this.#file, { throwIfNoEntry: false })?.isFile() === true;
  }

  /** The containers inside it, with one process of each that has any. */
  members(): readonly { readonly id: string; readonly pid: number | undefined }[] {
    const { cgroups, path } = this.#options;
    return cgroups.children(path).map((id) => ({ id, pid: cgroups.find(`${path}/${id}`)?.procs()[0] }));
  }

  /** Takes over from an earlier daemon. Without a running guard, the deadline may be from an earlier boot. */
  adopt(): void {
    if (supervisorPid(this.#options.dir) === undefined) rmSync(this.#file, { force: true });
  }

  /** Takes a reading of `bootTimeMs`. It is synchronous, because a busy disk can occupy every thread of the pool. */
  setDeadline(ms: number): void {
    this.#replace((temporary) => writeFileSync(temporary, `${Math.floor(ms)}\n`));
  }

  /** Takes the deadline from the first line of a file that another process replaces, until the next `setDeadline`. */
  follow(path: string): void {
    this.#replace((temporary) => symlinkSync(path, temporary));
  }

  /** Starts the guard if it is not running, and stands in for one that is late. Calls must not overlap with `lift`. */
  async enforce(): Promise<void> {
    const { cgroups, dir, path } = this.#options;
    const { v2Dir } = cgroups.find(path) ?? cgroups.create(path, {});
    if (v2Dir === undefined) throw preconditionError("the host has no cgroup v2 hierarchy; boot it with cgroup v2");
    if (this.isExpired) writeControl(v2Dir, FREEZE, "1");
    if (signalSupervisor(dir, "retry")) return;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    await startSupervisor(dir, [defaultVolumePath(), "guard", join(v2Dir, FREEZE)]);
  }

  /** Kills the processes without thawing them. */
  kill(): void {
    this.#options.cgroups.find(this.#options.path)?.kill();
  }

  /** Stops the guard, and thaws the cgroup. */
  async lift(signal: AbortSignal): Promise<void> {
    const { cgroups, clock, dir, path } = this.#options;
    while (signalSupervisor(dir, "kill")) await clock.sleep(POLL_MS, signal);
    const v2Dir = cgroups.find(path)?.v2Dir;
    if (v2Dir !== undefined) writeControl(v2Dir, FREEZE, "0");
    rmSync(dir, { recursive: true, force: true });
    await removeEmptyFence(cgroups, path, signal);
  }

  #replace(create: (temporary: string) => void): void {
    const temporary = `${this.#file}.tmp`;
    mkdirSync(this.#options.dir, { recursive: true, mode: 0o700 });
    rmSync(temporary, { force: true });
    create(temporary);
    renameSync(temporary, this.#file);
  }
}
