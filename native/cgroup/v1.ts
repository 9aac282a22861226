// The cgroup v1 driver. On a hybrid host it also creates a v2 cgroup, which has no limits but provides cgroup.kill to
// kill all processes atomically.

import { existsSync, rmdirSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, errnoOf, preconditionError } from "../../proto/base/errors.ts";
import {
  childCgroups,
  cgroupTree,
  createCgroupDir,
  processesIn,
  readControl,
  removeCgroupDir,
  writeControl,
} from "./files.ts";
import { killListed, rejectOwnCgroup, waitFrozen } from "./kill.ts";
import type { Cgroup, CgroupDriver, CgroupLayout, OomSource, ThawControl } from "./types.ts";
import { type CgroupUsage, type ControlReader, usageV1 } from "./usage.ts";
import { applyV1, checkV1 } from "./v1-limits.ts";
import type { SpecResources } from "../container/runtime-spec.ts";

export function v1Driver(layout: CgroupLayout, clock: Clock): CgroupDriver {
  const roots = [...new Set([...layout.v1.values(), ...(layout.v2 === undefined ? [] : [layout.v2])])];

  /** Opens `path` in the hierarchies where it exists. */
  const group = (path: string): V1Cgroup | undefined => {
    const all = [...layout.v1].map(([controller, root]) => [controller, join(root, path)] as const);
    const dirs = new Map(all.filter(([, dir]) => existsSync(dir)));
    const v2Dir = layout.v2 === undefined ? undefined : join(layout.v2, path);
    const v2 = v2Dir !== undefined && existsSync(v2Dir) ? v2Dir : undefined;
    return dirs.size === 0 && v2 === undefined ? undefined : new V1Cgroup({ path, dirs, v2Dir: v2, clock });
  };

  return {
    version: layout.version,

    create(path, resources) {
      checkV1(resources, layout);
      const dirs = new Map([...layout.v1].map(([controller, root]) => [controller, join(root, path)]));
      const cpuset = dirs.get("cpuset");
      const v2Dir = layout.v2 === undefined ? undefined : join(layout.v2, path);
      const created: string[] = [];
      try {
        for (const root of roots) {
          const dir = join(root, path);
          makeParents(root, path, dir === cpuset);
          if (!createCgroupDir(dir))
            throw new SwarmError("AlreadyExists", `cgroup ${dir} already exists; remove its container first`);
          created.push(dir);
          if (dir === cpuset) inheritCpuset(dir);
        }
        const made = new V1Cgroup({ path, dirs, v2Dir, clock });
        made.update(resources);
        return made;
      } catch (error) {
        for (const dir of created) removeNew(dir);
        throw error;
      }
    },

    find: group,

    children: (path) => [...new Set(roots.flatMap((root) => childCgroups(join(root, path))))].sort(),

    async removeTree(path, signal) {
      const found = group(path);
      if (found === undefined) return;
      rejectOwnCgroup(found);
      found.kill();
      await found.remove(signal);
    },
  };
}

class V1Cgroup implements Cgroup {
  readonly path: string;
  readonly v2Dir: string | undefined;
  readonly joinPaths: readonly string[];
  readonly oom: OomSource | undefined;
  /** The cgroup's directory for each controller. */
  readonly #dirs: ReadonlyMap<string, string>;
  readonly #all: readonly string[];
  readonly #clock: Clock;

  constructor(options: {
    readonly path: string;
    readonly dirs: ReadonlyMap<string, string>;
    readonly v2Dir: string | undefined;
    readonly clock: Clock;
  }) {
    this.path = options.path;
    this.v2Dir = options.v2Dir;
    this.#dirs = options.dirs;
    this.#clock = options.clock;
    const own = [...new Set(options.dirs.values())];
    this.#all = options.v2Dir === undefined ? own : [...own, options.v2Dir];
    this.joinPaths = own.map((dir) => join(dir, "cgroup.procs"));
    const memory = options.dirs.get("memory");
    this.oom =
      memory === undefined
        ? undefined
        : {
            kind: "v1",
            controlPath: join(memory, "memory.oom_control"),
            eventControlPath: join(memory, "cgroup.event_control"),
          };
  }

  update(resources: SpecResources): void {
    applyV1(this.#dirs, resources);
  }

  async freeze(signal: AbortSignal): Promise<void> {
    const dir = this.#freezer();
    await waitFrozen({
      path: this.path,
      clock: this.#clock,
      signal,
      isFrozen: () => {
        // Write on every poll, because the kernel can stay in FREEZING if a process was forking.
        writeControl(dir, "freezer.state", "FROZEN");
        return readControl(dir, "freezer.state") === "FROZEN";
      },
      thaw: () => this.thaw(),
    });
  }

  thaw(): void {
    writeControl(this.#freezer(), "freezer.state", "THAWED");
  }

  thawControl(): ThawControl {
    return { file: join(this.#freezer(), "freezer.state"), text: "THAWED" };
  }

  isFrozen(): boolean {
    const dir = this.#dirs.get("freezer");
    return dir !== undefined && readControl(dir, "freezer.self_freezing") === "1";
  }

  usage(read?: ControlReader): CgroupUsage {
    return usageV1(this.#dirs, read);
  }

  kill(): void {
    if (this.v2Dir !== undefined && existsSync(join(this.v2Dir, "cgroup.kill")))
      writeControl(this.v2Dir, "cgroup.kill", "1");
    const freezers = this.#dirs.get("freezer");
    killListed({
      list: () => this.procs(),
      between: () => {
        // On v1, a frozen process handles SIGKILL only after it is thawed.
        for (const dir of freezers === undefined ? [] : cgroupTree(freezers))
          if (readControl(dir, "freezer.self_freezing") === "1") writeControl(dir, "freezer.state", "THAWED");
      },
    });
  }

  async remove(signal: AbortSignal): Promise<void> {
    for (const dir of this.#all) await removeCgroupDir(dir, this.#clock, signal);
  }

  procs(): readonly number[] {
    return [...new Set(this.#all.flatMap((dir) => processesIn(dir)))];
  }

  #freezer(): string {
    const dir = this.#dirs.get("freezer");
    if (dir !== undefined) return dir;
    throw preconditionError("pausing requires the freezer cgroup controller; mount it and try again");
  }
}

function makeParents(root: string, path: string, isCpuset: boolean): void {
  const parts = path.split("/").slice(1, -1);
  parts.forEach((_, index) => {
    const dir = join(root, ...parts.slice(0, index + 1));
    createCgroupDir(dir);
    if (isCpuset) inheritCpuset(dir);
  });
}

/** A new cpuset is empty and accepts no processes until it has CPUs and memory nodes. */
function inheritCpuset(dir: string): void {
  for (const file of ["cpuset.cpus", "cpuset.mems"]) {
    if (readControl(dir, file) === "") writeControl(dir, file, readControl(join(dir, ".."), file) ?? "");
  }
}

/** Rolls back a cgroup that was just created and cannot contain processes yet. */
function removeNew(dir: string): void {
  try {
    rmdirSync(dir);
  } catch (error) {
    if (errnoOf(error) !== "ENOENT") throw error;
  }
}
