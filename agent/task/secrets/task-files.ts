// Provides a container's secrets and configs. They are written to a dedicated tmpfs and bind-mounted, and the tmpfs is
// unmounted on the host once the container is created. Only the container's mounts then hold it, so the kernel frees it
// on exit even if no daemon is running.

import { existsSync } from "node:fs";
import { chmod, chown, mkdir, readdir, rmdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { detachTmpfs, mountPrivateTmpfs, withHostOwner } from "../../../native/index.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { fileReferences } from "../../../proto/model/secrets/files.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import type { ReportProgress } from "../../../proto/model/task/status.ts";
import type { ContainerImage } from "../../container/deps.ts";
import type { ContainerRequest } from "../../container/request.ts";
import { idMapFor } from "../../container/userns/node.ts";
import type { TaskDeps } from "../deps.ts";
import { requestOf } from "../request.ts";
import { type TaskFile, contentsOf } from "./contents.ts";
import { withPrivateAccess } from "./private-files.ts";
import { FileSource } from "./source.ts";

const PREFIX = "files-";
/** Limit on tasks whose secrets and configs are in the daemon's memory at once. */
const TASKS_MAX = 16;

interface Making<T> {
  readonly make: (request: ContainerRequest) => Promise<T>;
  readonly report: ReportProgress;
  readonly image: Pick<ContainerImage, "config" | "layers">;
}

export class TaskFiles {
  readonly source: FileSource;
  readonly #deps: TaskDeps;
  readonly #slots = new Semaphore(TASKS_MAX);

  constructor(deps: TaskDeps) {
    this.#deps = deps;
    this.source = new FileSource(deps.clock);
  }

  /** Calls `make` with a request that includes the files as bind mounts. Their sources exist until `make` settles. */
  async provide<T>(task: NormalizedTask, { image, make, report }: Making<T>, signal: AbortSignal): Promise<T> {
    const { node, runDir, userns } = this.#deps;
    const idMap = idMapFor(task.spec.container.usernsMode, userns);
    const plain = requestOf(task, node);
    const request = { ...plain, idMap, privateValues: plain.spec.env };
    const { id, spec } = request;
    if (fileReferences(spec).length === 0) return make(request);
    return this.#slots.run(async () => {
      const { files, secretEnv } = contentsOf(task, await this.source.fetch(task.id, report, signal), node);
      const dir = join(runDir, `${PREFIX}${id}`);
      await mkdir(dir, { recursive: true, mode: 0o700 });
      try {
        mountPrivateTmpfs(dir);
        const mounts = [...spec.mounts];
        // A tmpfs cannot be idmapped before Linux 6.3, so the files get the host's IDs.
        for (const [index, file] of files.entries()) {
          const owned = withHostOwner(idMap, await withPrivateAccess(file, spec, image));
          mounts.push(await writeTaskFile(join(dir, String(index)), owned));
        }
        const secrets = files.flatMap(({ data, isSecret }) =>
          isSecret ? `SECRET=${Buffer.from(data).toString()}` : [],
        );
        const privateValues = [...request.privateValues, ...secrets];
        return await make({ ...request, privateValues, secretEnv, spec: { ...spec, mounts } });
      } finally {
        await removeTmpfs(dir);
      }
    }, signal);
  }

  /** Removes the mounts left by a daemon that was killed while creating a container. Call it before any task runs. */
  async sweep(): Promise<void> {
    const { runDir } = this.#deps;
    if (!existsSync(runDir)) return;
    for (const name of await readdir(runDir)) if (name.startsWith(PREFIX)) await removeTmpfs(join(runDir, name));
  }
}

async function writeTaskFile(source: string, { data, gid, mode, path, uid }: TaskFile): Promise<Mount> {
  await writeFile(source, data);
  await chown(source, uid, gid);
  await chmod(source, mode);
  return Mount.create({ type: Mount_Type.BIND, source, target: path, readOnly: true });
}

/** Removing the directory also unmounts it in containers that have bind-mounted a parent directory in the meantime. */
async function removeTmpfs(dir: string): Promise<void> {
  detachTmpfs(dir);
  await rmdir(dir);
}
