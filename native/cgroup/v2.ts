// The cgroup v2 driver. Because of the kernel's "no internal processes" rule, containers are leaves, and controllers
// are enabled in each ancestor from the root down.

import { existsSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import { assert, defined } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, hasErrno } from "../../proto/base/errors.ts";
import {
  childCgroups,
  createCgroupDir,
  processesIn,
  readControl,
  readKeyed,
  readNumber,
  removeCgroupDir,
  writeControl,
} from "./files.ts";
import { killListed, rejectOwnCgroup, waitFrozen } from "./kill.ts";
import type { Cgroup, CgroupDriver, CgroupLayout, DeviceFilter, OomSource, ThawControl } from "./types.ts";
import { type CgroupUsage, type ControlReader, usageV2 } from "./usage.ts";
import { missingController } from "./v1-limits.ts";
import { requiredV2Controllers, valuesV2 } from "./v2-limits.ts";
import type { SpecResources } from "../container/runtime-spec.ts";

/** Enabled for all our cgroups if the host has them. The io controller is used only for stats. */
const CONTROLLERS: readonly string[] = ["cpu", "memory", "pids", "cpuset", "io"];
const VACATE_ROUNDS_MAX = 10;

export function v2Driver(layout: CgroupLayout, clock: Clock, deviceFilter: DeviceFilter): CgroupDriver {
  const root = defined(layout.v2, "mount point of the v2 hierarchy");
  const limitsMemory = (readControl(root, "cgroup.controllers") ?? "").split(" ").includes("memory");
  // Only the host's root cgroup lacks this file.
  const isNested = existsSync(join(root, "cgroup.type"));
  const group = (path: string): V2Cgroup =>
    new V2Cgroup({ path, dir: join(root, path), clock, deviceFilter, limitsMemory });
  return {
    version: "v2",

    create(path, resources) {
      const parts = path.split("/").slice(1);
      assert(parts.length > 0, "a cgroup path has a name");
      if (isNested) vacate(root);
      for (let depth = 0; depth < parts.length; depth += 1) {
        const dir = join(root, ...parts.slice(0, depth));
        if (depth > 0) createCgroupDir(dir);
        enableControllers(dir, requiredV2Controllers(limitsMemory ? resources : withoutMemory(resources)));
      }
      const dir = join(root, path);
      if (!createCgroupDir(dir))
        throw new SwarmError("AlreadyExists", `cgroup ${dir} already exists; remove its container first`);
      try {
        const made = group(path);
        made.update(resources);
        return made;
      } catch (error) {
        rmdirSync(dir);
        throw error;
      }
    },

    find: (path) => (existsSync(join(root, path)) ? group(path) : undefined),

    children: (path) => childCgroups(join(root, path)),

    async removeTree(path, signal) {
      if (!existsSync(join(root, path))) return;
      const found = group(path);
      rejectOwnCgroup(found);
      found.kill();
      await found.remove(signal);
    },
  };
}

/**
 * Inside a container, the root is an ordinary cgroup, which cannot have both processes and controllers for its children.
 * Its processes move to a child, in several rounds because they may fork meanwhile.
 */
function vacate(root: string): void {
  const leaf = join(root, "init");
  for (let round = 0; round < VACATE_ROUNDS_MAX; round++) {
    // Processes of other PID namespaces are listed as 0.
    const pids = (readControl(root, "cgroup.procs") ?? "").split("\n").filter((pid) => Number(pid) > 0);
    if (pids.length === 0) return;
    createCgroupDir(leaf);
    for (const pid of pids) {
      try {
        writeControl(leaf, "cgroup.procs", pid);
      } catch (error) {
        if (!hasErrno(error, "ESRCH")) throw error;
      }
    }
  }
}

function withoutMemory({ memory: _, ...rest }: SpecResources): SpecResources {
  return rest;
}

/** Enables our controllers for the children of `dir`. Throws if one in `needed` is unavailable. */
function enableControllers(dir: string, needed: readonly string[]): void {
  const words = (file: string): readonly string[] => (readControl(dir, file) ?? "").split(" ");
  const offered = words("cgroup.controllers");
  const enabled = words("cgroup.subtree_control");
  for (const controller of CONTROLLERS) {
    if (enabled.includes(controller)) continue;
    const isNeeded = needed.includes(controller);
    if (!offered.includes(controller)) {
      if (isNeeded) throw missingController(controller);
      continue;
    }
    try {
      writeControl(dir, "cgroup.subtree_control", `+${controller}`);
    } catch (error) {
      if (!isNeeded) continue;
      if (!hasErrno(error, "EBUSY")) throw error;
      throw new SwarmError(
        "FailedPrecondition",
        `cannot enable controllers in cgroup ${dir} because it contains processes; use a cgroup parent without processes`,
        { cause: error },
      );
    }
  }
}

class V2Cgroup implements Cgroup {
  readonly path: string;
  readonly v2Dir: string;
  readonly joinPaths: readonly string[] = [];
  readonly oom: OomSource | undefined;
  readonly #clock: Clock;
  readonly #deviceFilter: DeviceFilter;
  readonly #limitsMemory: boolean;

  constructor(options: {
    readonly path: string;
    readonly dir: string;
    readonly clock: Clock;
    readonly deviceFilter: DeviceFilter;
    readonly limitsMemory: boolean;
  }) {
    this.path = options.path;
    this.v2Dir = options.dir;
    this.#clock = options.clock;
    this.#deviceFilter = options.deviceFilter;
    this.#limitsMemory = options.limitsMemory;
    const eventsPath = join(options.dir, "memory.events");
    this.oom = existsSync(eventsPath) ? { kind: "v2", eventsPath } : undefined;
  }

  update(resources: SpecResources): void {
    for (const { file, value, optional } of valuesV2(this.#limitsMemory ? resources : withoutMemory(resources))) {
      if (optional && readControl(this.v2Dir, file) === undefined) continue;
      writeControl(this.v2Dir, file, value);
    }
    if (resources.devices !== undefined) this.#deviceFilter(this.v2Dir, resources.devices);
  }

  async freeze(signal: AbortSignal): Promise<void> {
    writeControl(this.v2Dir, "cgroup.freeze", "1");
    await waitFrozen({
      path: this.path,
      clock: this.#clock,
      signal,
      isFrozen: () => readKeyed(this.v2Dir, { file: "cgroup.events", key: "frozen" }) === 1,
      thaw: () => this.thaw(),
    });
  }

  thaw(): void {
    writeControl(this.v2Dir, "cgroup.freeze", "0");
  }

  thawControl(): ThawControl {
    return { file: join(this.v2Dir, "cgroup.freeze"), text: "0" };
  }

  isFrozen(): boolean {
    return readNumber(this.v2Dir, "cgroup.freeze") === 1;
  }

  usage(read?: ControlReader): CgroupUsage {
    return usageV2(this.v2Dir, read);
  }

  kill(): void {
    // cgroup.kill requires Linux 5.14. On v2, SIGKILL reaches frozen processes, so the fallback need not thaw.
    if (existsSync(join(this.v2Dir, "cgroup.kill"))) writeControl(this.v2Dir, "cgroup.kill", "1");
    else killListed({ list: () => this.procs(), between: () => undefined });
  }

  remove(signal: AbortSignal): Promise<void> {
    return removeCgroupDir(this.v2Dir, this.#clock, signal);
  }

  procs(): readonly number[] {
    return processesIn(this.v2Dir);
  }
}
