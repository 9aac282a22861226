// The files that `cp` reads and writes: those of a container on the daemon's node, or of a task on any node.

import { hasReason, isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { CopyOpen, CopyOpen_Action, type PathKind, type StreamFrame } from "../../../../proto/gen/streams.ts";
import { toFrames } from "../../../../proto/rpc/stream-frames.ts";
import type { OperationClient } from "../../operation.ts";
import { nodeFrames } from "./frames.ts";

type Archive = AsyncIterable<Uint8Array>;

export interface RemoteFiles {
  /** Throws NotFound. */
  readonly stat: (path: string) => Promise<PathKind>;
  readonly read: (path: string) => Promise<Archive>;
  readonly write: (request: Readonly<{ path: string; archive: Archive; keepOwners: boolean }>) => Promise<void>;
}

/** The directory bit of Go's file modes, which Docker's API uses. */
const DIRECTORY_BIT = 2 ** 31;

/** A container takes precedence over a task. */
export async function findFiles(client: OperationClient, ref: string): Promise<RemoteFiles> {
  try {
    if (!(await client.isLimitedUser())) return await containerFiles(client, ref);
  } catch (error) {
    // Any manager can reach a task. Without a dot, the ref could be a container's name that a task's ID starts with.
    const other = hasReason(error, "cannot-connect") && ref.includes(".") ? client.onAnyManager?.() : undefined;
    if (other === undefined && !isSwarmError(error, "NotFound")) throw error;
    return taskFiles({ signal: client.signal, control: (other ?? client).control }, ref).catch((failure: unknown) => {
      throw isSwarmError(failure, "NotFound", "FailedPrecondition") ? error : failure;
    });
  }
  return taskFiles(client, ref);
}

async function containerFiles(client: OperationClient, ref: string): Promise<RemoteFiles> {
  const containers = await client.containers();
  await containers.inspect(ref);
  return {
    stat: async (path) => {
      const { linkTarget, mode } = await containers.statPath(ref, path);
      return { isDirectory: mode >= DIRECTORY_BIT, linkTarget };
    },
    read: (path) => containers.readArchive(ref, path),
    write: (request) => containers.writeArchive(ref, request),
  };
}

async function taskFiles(client: Pick<OperationClient, "control" | "signal">, ref: string): Promise<RemoteFiles> {
  const { signal } = client;
  const control = await client.control();
  const { id: taskId } = await control.getTask({ ref }, { signal });
  async function* requests(open: Partial<CopyOpen>, archive?: Archive): AsyncGenerator<StreamFrame> {
    yield { frame: { $case: "open", value: { taskId, kind: { $case: "copy", value: CopyOpen.create(open) } } } };
    if (archive === undefined) return;
    yield* toFrames("stdin", archive);
    yield { frame: { $case: "stdinClosed", value: {} } };
  }
  const call = (open: Partial<CopyOpen>, archive?: Archive): ReturnType<typeof nodeFrames> =>
    nodeFrames(control.copyFiles(requests(open, archive), { signal }), signal);
  async function* read(path: string): Archive {
    for await (const frame of call({ action: CopyOpen_Action.READ, path }))
      if (frame?.$case === "stdout") yield frame.value;
  }
  return {
    stat: async (path) => {
      const [frame] = await Array.fromAsync(call({ action: CopyOpen_Action.STAT, path }));
      if (frame?.$case !== "pathKind") throw unavailable(`the node of task ${ref} did not describe ${path}`);
      return frame.value;
    },
    read: (path) => Promise.resolve(read(path)),
    write: async ({ archive, ...open }) => {
      await Array.fromAsync(call({ ...open, action: CopyOpen_Action.WRITE }, archive));
    },
  };
}
