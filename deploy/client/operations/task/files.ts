// The files that `cp` reads and writes: those of a container on the daemon's node, or of a task on any node.

import { hasReason, isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import { CopyOpen, CopyOpen_Action, type PathKind, type StreamFrame } from "../../../../proto/gen/streams.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { toFrames } from "../../../../proto/rpc/stream-frames.ts";
import type { OperationClient } from "../../operation.ts";
import { type TargetRequest, findInCluster, findTarget, runningTasks } from "../../queries/names/target.ts";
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

/** A service stands for one of its running tasks. `onChoice` gets its name if there were several. */
export async function findFiles(
  client: OperationClient,
  request: TargetRequest,
  onChoice: (task: string) => void,
): Promise<RemoteFiles> {
  let via = client;
  const target = await findTarget(client, request).catch((error: unknown) => {
    // Any manager can reach a task. Without a dot or a stack, the ref could be a container's name.
    const isTask = request.ref.includes(".") || request.stack !== undefined;
    const other = hasReason(error, "cannot-connect") && isTask ? client.onAnyManager?.() : undefined;
    if (other === undefined) throw error;
    via = { ...client, ...other };
    return findInCluster(via, request).catch((failure: unknown) => {
      throw isSwarmError(failure, "NotFound", "FailedPrecondition") ? error : failure;
    });
  });
  if (target.kind === "container") return containerFiles(client, request.ref);
  if (target.kind === "task") return taskFiles(via, target.id);
  const [task, ...others] = await runningTasks(via, target.service);
  if (others.length > 0) onChoice(taskName(task));
  return taskFiles(via, task.id);
}

async function containerFiles(client: OperationClient, ref: string): Promise<RemoteFiles> {
  const containers = await client.containers();
  return {
    stat: async (path) => {
      const { linkTarget, mode } = await containers.statPath(ref, path);
      return { isDirectory: mode >= DIRECTORY_BIT, linkTarget };
    },
    read: (path) => containers.readArchive(ref, path),
    write: (request) => containers.writeArchive(ref, request),
  };
}

async function taskFiles(client: Pick<OperationClient, "control" | "signal">, taskId: string): Promise<RemoteFiles> {
  const { signal } = client;
  const control = await client.control();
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
      if (frame?.$case !== "pathKind") throw unavailable(`the node of task ${taskId} did not describe ${path}`);
      return frame.value;
    },
    read: (path) => Promise.resolve(read(path)),
    write: async ({ archive, ...open }) => {
      await Array.fromAsync(call({ ...open, action: CopyOpen_Action.WRITE }, archive));
    },
  };
}
