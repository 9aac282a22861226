// Copies volumes between dockerd and tsswarm on this host. A copy is built beside its target and renamed into place, so
// the target never has part of it. Docker's previous files are never deleted. Callers serialize the calls for a volume.

import { existsSync } from "node:fs";
import { lstat, rename, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { type TreeTotals, measureTree, removeLargeTree, syncFileSystem } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { checkSpace } from "../../../proto/base/disk-space.ts";
import { syncDirectory } from "../../../proto/base/durable.ts";
import { hasErrno, preconditionError } from "../../../proto/base/errors.ts";
import { checkMountable } from "../copy-rules.ts";
import type { LocalVolumes } from "../local.ts";
import { DATA } from "../record.ts";
import { rsyncPath } from "./command.ts";
import { type LocalCopy, earlyPass, finalPass, openLocalCopy } from "./local-copy.ts";
import { precopy } from "./mirror.ts";

export interface DockerCopy {
  readonly name: string;
  /** The mount point of Docker's volume. */
  readonly dockerDir: string;
  readonly toDocker: boolean;
}

export class DockerCopies {
  readonly #volumes: LocalVolumes;
  readonly #clock: Clock;
  /** The directories of the copies for tsswarm, by volume. The next daemon deletes them. */
  readonly #imports = new Map<string, string>();
  /** The directories of the copies whose final pass has succeeded. */
  readonly #complete = new Set<string>();

  constructor(volumes: LocalVolumes, clock: Clock) {
    this.#volumes = volumes;
    this.#clock = clock;
  }

  /** Throws unless Docker's volume can be copied over and back. */
  async measure({ dockerDir, name }: DockerCopy, signal: AbortSignal): Promise<TreeTotals> {
    rsyncPath();
    const [data, parent] = [await lstat(dockerDir), await lstat(dirname(dockerDir))];
    if (!data.isDirectory() || data.dev !== parent.dev)
      throw preconditionError(`${dockerDir} is a link or a mount point: use a bind mount of its directory instead`);
    const totals = await measureTree(dockerDir, signal);
    if (this.#imports.has(name)) return totals;
    const needBytes = totals.allocatedBytes;
    const copies = (await this.#isOnOurDisk(dockerDir)) ? 2 : 1;
    await this.#volumes.staging.checkSpace(needBytes, `volume ${name}`);
    checkSpace(await statfs(dockerDir), {
      needBytes: copies * needBytes,
      what: `copying volume ${name} over and back`,
    });
    return totals;
  }

  precopy(request: DockerCopy, signal: AbortSignal): Promise<void> {
    return this.#copy(request, (copy) => precopy(this.#clock, () => earlyPass(copy, signal)), signal);
  }

  async finish(request: DockerCopy, signal: AbortSignal): Promise<void> {
    const { name, toDocker } = request;
    const [writer] = toDocker ? this.#volumes.writersOf(name) : [];
    if (writer !== undefined) throw preconditionError(`volume ${name} is in use by ${writer.task}: stop it first`);
    const changed = (): Error =>
      preconditionError(`volume ${name} changed after its containers had stopped; stop the process that writes to it`);
    await this.#copy(request, (copy) => finalPass(copy, changed, signal), signal);
    this.#complete.add(this.#pathOf(request));
  }

  async installHere(request: DockerCopy, labels: Readonly<Record<string, string>>, signal: AbortSignal): Promise<void> {
    const { name } = request;
    const { copies, staging } = this.#volumes;
    const data = this.#take(request);
    await copies.locked(
      name,
      async ({ volume }) => {
        if (volume !== undefined) throw preconditionError(`tsswarm already has a volume ${name} on this node`);
        await staging.createVolume(async (id) => {
          const staged = await staging.staged(id, { name, labels, options: {} });
          await rename(data, join(staged.path, DATA));
          await syncDirectory(staged.path);
          return staged;
        }, signal);
      },
      signal,
    );
  }

  /** Docker's files move to `retained`. If that exists, they are an interrupted attempt's copy, and are dropped. */
  async installInDocker(request: DockerCopy, retained: string): Promise<void> {
    const { dockerDir } = request;
    const data = this.#take(request);
    await rename(data, dockerDir).catch(async (error: unknown) => {
      if (!hasErrno(error, "ENOTEMPTY", "EEXIST")) throw error;
      await rename(dockerDir, existsSync(retained) ? join(dirname(data), "replaced") : retained);
      await rename(data, dockerDir);
    });
    await syncDirectory(dirname(dockerDir));
  }

  async discard(request: DockerCopy): Promise<void> {
    for (const toDocker of [true, false]) {
      const path = this.#pathOf({ ...request, toDocker });
      this.#complete.delete(path);
      await removeLargeTree(path);
    }
    this.#imports.delete(request.name);
  }

  async #copy(request: DockerCopy, passes: (copy: LocalCopy) => Promise<void>, signal: AbortSignal): Promise<void> {
    const { dockerDir, name, toDocker } = request;
    const path = this.#pathOf(request);
    this.#complete.delete(path);
    const room = {
      checkSpace: async (needBytes: number, what: string) => checkSpace(await statfs(path), { needBytes, what }),
    };
    const copyFrom = async (from: string): Promise<void> => {
      await removeLargeTree(join(path, "replaced"));
      const mayClone = (await lstat(from)).dev === (await lstat(dirname(path))).dev;
      await passes(await openLocalCopy({ from, path, room, mayClone, what: `volume ${name}` }, signal));
      await syncFileSystem(path, signal);
    };
    if (!toDocker) return copyFrom(dockerDir);
    checkMountable(this.#volumes.copies.find(name).record);
    await this.#volumes.copies.pinned(
      { name, reason: "a migration" },
      () => copyFrom(this.#volumes.dirOf(name)),
      signal,
    );
  }

  /** Returns the data of a complete copy, which can be installed once. */
  #take(request: DockerCopy): string {
    const path = this.#pathOf(request);
    if (!this.#complete.delete(path)) throw preconditionError(`the copy of volume ${request.name} is incomplete`);
    return join(path, DATA);
  }

  #pathOf({ dockerDir, name, toDocker }: DockerCopy): string {
    if (toDocker) return join(dirname(dockerDir), "tsswarm-copy");
    const path = this.#imports.get(name) ?? this.#volumes.staging.temporary();
    this.#imports.set(name, path);
    return path;
  }

  async #isOnOurDisk(dir: string): Promise<boolean> {
    return (await lstat(dir)).dev === (await lstat(dirname(this.#volumes.staging.temporary()))).dev;
  }
}
