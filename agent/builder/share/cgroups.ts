// Puts all RUN steps of a deployer in one cgroup, so that parallel stages and builds do not multiply their limits.

import { openCgroups } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { MachineOptions } from "../../../proto/gen/containers.ts";
import { Resources } from "../../../proto/gen/specs.ts";
import { specResources } from "../../container/spec/limits.ts";
import type { BuilderOptions } from "../job.ts";
import type { BuildRequest } from "../types.ts";

const NEVER: AbortSignal = new AbortController().signal;

export class UserCgroups {
  readonly #options: Pick<BuilderOptions, "cgroupParent" | "logger">;
  /** The number of builds, by path. */
  readonly #builds = new Map<string, number>();
  readonly #changes = new Semaphore(1);

  constructor(options: Pick<BuilderOptions, "cgroupParent" | "logger">) {
    this.#options = options;
  }

  /** Returns the request with its cgroup, which exists until `held` is disposed of. */
  async confine(request: BuildRequest, held: AsyncDisposableStack): Promise<BuildRequest> {
    const { memoryBytes = 0, nanoCpus = 0, userId = "" } = request.restriction?.share ?? {};
    if (memoryBytes === 0 && nanoCpus === 0) return request;
    const path = `${this.#options.cgroupParent}/builds-${userId}-${nanoCpus}-${memoryBytes}`;
    const resources = specResources({
      limits: Resources.create({ memoryBytes, nanoCpus }),
      options: MachineOptions.create(),
    });
    const cgroups = openCgroups();
    const count = (change: number): Promise<void> =>
      this.#changes.run(async () => {
        const builds = (this.#builds.get(path) ?? 0) + change;
        const isFirst = !this.#builds.has(path);
        if (builds === 0) this.#builds.delete(path);
        // A crash may have left it behind.
        if (isFirst || builds === 0) await cgroups.removeTree(path, NEVER);
        if (isFirst) cgroups.create(path, resources);
        if (builds > 0) this.#builds.set(path, builds);
      }, NEVER);
    await count(1);
    held.defer(() =>
      count(-1).catch((error: unknown) =>
        this.#options.logger.warn("failed to remove a cgroup", { path, error: errorText(error) }),
      ),
    );
    return { ...request, run: { ...request.run, cgroupParent: path } };
  }
}
