// Gives a container its secrets and configs. They are written to a tmpfs of its own, bound from there, and the tmpfs is unmounted on the
// node as soon as the container is made. From then on only the container's mounts hold it: the kernel frees it when the container
// ends, whether or not a daemon runs.

import { existsSync } from "node:fs";
import { chmod, chown, mkdir, readdir, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { detachMemory, mountMemory } from "../../../native/index.ts";
import { Slots } from "../../../proto/base/slots.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { referencesOf } from "../../../proto/model/files.ts";
import type { WholeTask } from "../../../proto/model/objects.ts";
import type { ContainerRequest } from "../../container/request.ts";
import type { TaskParts } from "../parts.ts";
import { requestOf } from "../request.ts";
import { type TaskFile, filesOf } from "./contents.ts";
import { FileSource } from "./source.ts";

const PREFIX = "files-";
/** Tasks whose contents are in the daemon's memory at once. */
const TASKS_MAX = 16;

interface Making<T> {
  readonly make: (request: ContainerRequest) => Promise<T>;
  readonly say: (message: string) => void;
}

export class TaskFiles {
  readonly source: FileSource;
  readonly #parts: TaskParts;
  readonly #slots = new Slots(TASKS_MAX);

  constructor(parts: TaskParts) {
    this.#parts = parts;
    this.source = new FileSource(parts.clock);
  }

  /** Calls `make` with the task's request, in which its files are binds. Their sources are there until it settles. */
  async provide<T>(task: WholeTask, { make, say }: Making<T>, signal: AbortSignal): Promise<T> {
    const { node, runDir } = this.#parts;
    const request = requestOf(task, node);
    const { id, spec } = request;
    if (referencesOf(spec).length === 0) return make(request);
    return this.#slots.run(async () => {
      const files = filesOf(task, await this.source.fetch(task.id, say, signal), node);
      const dir = join(runDir, `${PREFIX}${id}`);
      await mkdir(dir, { recursive: true, mode: 0o700 });
      try {
        mountMemory(dir);
        const mounts = [...spec.mounts];
        for (const [index, file] of files.entries()) mounts.push(await written(join(dir, String(index)), file));
        return await make({ ...request, spec: { ...spec, mounts } });
      } finally {
        await takeAway(dir);
      }
    }, signal);
  }

  /** Before any task runs: what a daemon left that was killed while it made a container. */
  async sweep(): Promise<void> {
    const { runDir } = this.#parts;
    if (!existsSync(runDir)) return;
    for (const name of await readdir(runDir)) if (name.startsWith(PREFIX)) await takeAway(join(runDir, name));
  }
}

async function written(source: string, { data, gid, mode, path, uid }: TaskFile): Promise<Mount> {
  await writeFile(source, data);
  await chown(source, uid, gid);
  await chmod(source, mode);
  return Mount.create({ type: Mount_Type.BIND, source, target: path, readOnly: true });
}

/** Removing the folder also unmounts it in other containers that have bound a folder above it meanwhile. */
async function takeAway(dir: string): Promise<void> {
  detachMemory(dir);
  await rmdir(dir);
}
