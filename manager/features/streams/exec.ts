// Exec and attach: validates the client's first frame, finds the task and connects the stream to the task's node.

import { preconditionError, unavailable } from "../../../proto/base/errors.ts";
import { abortable } from "../../../proto/base/abort.ts";
import type { StreamFrame, StreamOpen } from "../../../proto/gen/streams.ts";
import { isDown, nodeName } from "../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { TaskState, taskStateName } from "../../../proto/model/task/state.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { FRAME_BYTES_MAX } from "../../../proto/rpc/stream-frames.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { awaitsPorts } from "../../../proto/model/routes/closed-ports.ts";
import type { Store } from "../../persistence/store/store.ts";
import { findTask } from "../../lifecycle/services/tasks.ts";
import { checkExec, checkSize } from "../../mechanisms/validation/exec.ts";
import { fieldError } from "../../mechanisms/validation/fields.ts";
import type { TaskStreams } from "../../mechanisms/calls/query-nodes.ts";

export interface ExecDeps {
  readonly store: Store;
  readonly streams: TaskStreams;
  /** Throws if the caller may not enter the task. */
  readonly admitExec?: (task: NormalizedTask, open: StreamOpen) => void;
}

/** The first frame opens the session. Frames then flow both ways until the agent sends an exit or error frame. */
export async function* exec(
  deps: ExecDeps,
  requests: AsyncIterable<StreamFrame>,
  { signal }: CallContext,
): AsyncGenerator<StreamFrame, void, undefined> {
  const frames = requests[Symbol.asyncIterator]();
  const open = checkOpen(await readOpen(frames, "exec", signal));
  yield* enterTask(deps, { open, input: checkedInput(frames) }, signal);
}

export async function readOpen(
  frames: AsyncIterator<StreamFrame>,
  command: string,
  signal: AbortSignal,
): Promise<StreamOpen> {
  const first = await abortable(frames.next(), signal);
  if (first.done === true || first.value.frame?.$case !== "open")
    throw fieldError("open", `the first frame of ${command} must open a task`);
  return first.value.frame.value;
}

interface Entry {
  readonly open: StreamOpen;
  readonly input: AsyncIterable<StreamFrame>;
}

/** Every stream into a running task goes through these checks. */
export function enterTask(deps: ExecDeps, { input, open }: Entry, signal: AbortSignal): AsyncIterable<StreamFrame> {
  const task = findTask(deps.store.view(), open.taskId);
  deps.admitExec?.(task, open);
  const name = taskName(task);
  // A one-off task waits for its client, and retains its output after it has exited.
  const isRun = open.kind?.$case === "run" && task.spec.oneOff !== undefined;
  if (!isRun && task.status.state !== TaskState.RUNNING && !awaitsPorts(task))
    throw preconditionError(`task ${name} is not running (state: ${taskStateName(task.status.state)})`);
  const node = deps.store.view().nodes.get(task.nodeId);
  if (node === undefined) throw unavailable(`the node of task ${name} was removed from the cluster`);
  if (isDown(node)) throw unavailable(`node ${nodeName(node)}, which runs task ${name}, is down`);
  const target = { nodeId: node.id, nodeName: nodeName(node) };
  return deps.streams.connect(target, { open: { ...open, taskId: task.id }, input }, signal);
}

function checkOpen(open: StreamOpen): StreamOpen {
  switch (open.kind?.$case) {
    case "exec":
      checkExec(open.kind.value);
      return open;
    case "attach":
      return open;
    case "run":
      if (open.kind.value.size !== undefined) checkSize(open.kind.value.size);
      return open;
    case "logs":
      throw fieldError("open.logs", "logs are read with the Logs call");
    case "capsules":
      throw fieldError("open.capsules", "capsules are read with the Capsules call");
    case "figures":
      throw fieldError("open.figures", "stats are read with the Stats call");
    case "workloads":
      throw fieldError("open.workloads", "a reboot is planned with the StartReboot call");
    case "doctor":
      throw fieldError("open.doctor", "hosts are checked with the CheckCluster call");
    case "probe":
      throw fieldError("open.probe", "paths between nodes are probed with the NetworkDoctor call");
    case "image":
      throw fieldError("open.image", "images are sent with the SendImage call");
    case "volumes":
      throw fieldError("open.volumes", "volumes are listed with the ListClusterVolumes call");
    case "api":
      throw fieldError("open.api", "a node's API is reached with the DialNode call");
    case "forward":
      throw fieldError("open.forward", "ports are reached with the PortForward call");
    case "copy":
      throw fieldError("open.copy", "files are copied with the CopyFiles call");
    case undefined:
      throw fieldError("open", "the first frame must specify exec or attach");
  }
}

/** After the first frame, a client may send only input and the frames that control it. */
export async function* checkedInput(frames: AsyncIterator<StreamFrame>): AsyncGenerator<StreamFrame, void, undefined> {
  for (let next = await frames.next(); next.done !== true; next = await frames.next()) {
    const { frame } = next.value;
    switch (frame?.$case) {
      case "stdin":
        if (frame.value.byteLength > FRAME_BYTES_MAX)
          throw fieldError(
            "stdin",
            `an input frame has ${frame.value.byteLength} bytes; the maximum is ${FRAME_BYTES_MAX}`,
          );
        break;
      case "resize":
        checkSize(frame.value);
        break;
      case "position":
      case "consumed":
      case "signal":
      case "stdinClosed":
        break;
      default:
        throw fieldError("frame", `a client may not send a frame of kind ${frame?.$case ?? "none"} here`);
    }
    yield next.value;
  }
}
