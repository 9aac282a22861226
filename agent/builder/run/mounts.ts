// Prepares the mounts of a RUN. Secrets and SSH agent sockets live on a per-step tmpfs and never reach the disk.

import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { invalid } from "../../../proto/base/errors.ts";
import { type IdMap, mountPrivateTmpfs, withHostOwner } from "../../../native/index.ts";
import { defined } from "../../../proto/base/assert.ts";
import { Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import { longId } from "../../engine/deps.ts";
import type { Job } from "../job.ts";
import type { Access, MountOf, RunMount } from "../plan/types.ts";
import { serveAgent } from "../ssh-socket.ts";
import { removeTmpfs } from "../sweep.ts";
import type { SelectedPath } from "../types.ts";
import { openCacheMount, setAccess } from "./cache-mounts.ts";

export interface Mounted {
  readonly mounts: readonly Mount[];
  /** The targets of the mounts whose files have the container's IDs. Those on the tmpfs have the host's. */
  readonly idmapped: readonly string[];
  /** KEY=VALUE entries. */
  readonly env: readonly string[];
}

interface MountRequest {
  readonly mounts: readonly RunMount[];
  readonly inputs: readonly SelectedPath[];
  /** The range of the step's user namespace, if it has one. */
  readonly idMap: IdMap | undefined;
  /** Disposed of when the step ends. */
  readonly held: AsyncDisposableStack;
}

interface Mounting extends MountRequest {
  readonly job: Job;
  readonly env: string[];
  /** Returns an unused path on the tmpfs. */
  readonly inMemory: () => Promise<string>;
}

export async function mountAll(job: Job, request: MountRequest): Promise<Mounted> {
  const dir = join(job.runDir, longId(job.random).slice(0, 8));
  let paths = 0;
  const inMemory = async (): Promise<string> => {
    if (paths === 0) {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      request.held.defer(() => removeTmpfs(dir));
      mountPrivateTmpfs(dir);
    }
    return join(dir, String(paths++));
  };
  const mounting: Mounting = { ...request, job, env: [], inMemory };
  const mounts = new Map<string, Mount>();
  for (const mount of request.mounts) {
    const fields = await fieldsOf(mount, mounting);
    if (fields !== undefined)
      mounts.set(mount.target, Mount.create({ type: Mount_Type.BIND, target: mount.target, ...fields }));
  }
  const all = [...mounts.values()];
  const idmapped = all.filter(({ source }) => !source.startsWith(`${dir}/`)).map(({ target }) => target);
  return { mounts: all, idmapped, env: mounting.env };
}

async function fieldsOf(mount: RunMount, mounting: Mounting): Promise<Partial<Mount> | undefined> {
  const { inputs, job, mounts } = mounting;
  switch (mount.kind) {
    case "tmpfs":
      return { type: Mount_Type.TMPFS, tmpfsSizeBytes: mount.sizeBytes };
    case "bind": {
      // The mount must be writable if mount points have to be created inside it.
      const isWritable = mount.isWritable || mounts.some(({ target }) => target.startsWith(`${mount.target}/`));
      return {
        source: await defined(inputs[mount.input], "the input of a bind mount").place({ isWritable }, job.signal),
        readOnly: !isWritable,
      };
    }
    case "cache":
      return {
        source: await openCacheMount(job, mount, inputs[mount.input ?? -1]),
        readOnly: !mount.isWritable,
      };
    case "script":
      return written(mount.content, { mode: 0o755, uid: 0, gid: 0 }, mounting);
    case "secret":
      return secret(mount, mounting);
    case "ssh":
      return sshSocket(mount, mounting);
  }
}

async function written(
  content: string | Uint8Array,
  access: Access,
  { idMap, inMemory }: Mounting,
): Promise<Partial<Mount>> {
  const source = await inMemory();
  await writeFile(source, content);
  await setAccess(source, withHostOwner(idMap, access));
  return { source, readOnly: true };
}

async function secret(
  { access, id, isRequired, target, variable }: MountOf<"secret">,
  mounting: Mounting,
): Promise<Partial<Mount> | undefined> {
  const { request, signal } = mounting.job;
  const data = await request.secret?.(id, signal);
  if (data === undefined && isRequired)
    throw invalid(`secret ${id}: not found; pass it with --secret id=${id},src=FILE`);
  if (variable !== "") {
    if (data?.includes(0) === true)
      throw invalid(`secret ${id} contains a NUL byte and cannot be an environment variable: mount it as a file`);
    mounting.env.push(`${variable}=${new TextDecoder().decode(data)}`);
  }
  return data === undefined || target === "" ? undefined : written(data, access, mounting);
}

async function sshSocket(
  { access, id, isRequired, target }: MountOf<"ssh">,
  { env, held, idMap, inMemory, job }: Mounting,
): Promise<Partial<Mount> | undefined> {
  const agent = await job.request.ssh?.(id, job.signal);
  if (agent === undefined && isRequired)
    throw invalid(`no SSH key "${id}" forwarded from the client; build with --ssh ${id}`);
  if (agent === undefined) return undefined;
  const source = await inMemory();
  held.use(await serveAgent(agent, source, job));
  await setAccess(source, withHostOwner(idMap, access));
  // The first agent takes precedence.
  env.unshift(`SSH_AUTH_SOCK=${target}`);
  return { source };
}
