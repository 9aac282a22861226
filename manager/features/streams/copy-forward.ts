// Validates the streams of `cp` and `port-forward`, which enter a task under the same rules as exec.

import { CopyOpen_Action, type StreamFrame, type StreamOpen } from "../../../proto/gen/streams.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import { FRAME_BYTES_MAX } from "../../../proto/rpc/stream-frames.ts";
import { authorOf } from "../../mechanisms/calls/author.ts";
import { checkList, checkNumber, fieldError } from "../../mechanisms/validation/fields.ts";
import { type ExecDeps, checkedInput, enterTask, readOpen } from "./exec.ts";

/** Few enough that the audit entry can list them all. */
const PORTS_MAX = 64;
const TEXT_LENGTH_MAX = 4_095;

export async function* copyFiles(
  deps: ExecDeps,
  requests: AsyncIterable<StreamFrame>,
  { signal }: CallContext,
): AsyncGenerator<StreamFrame> {
  const frames = requests[Symbol.asyncIterator]();
  const open = await readOpen(frames, "cp", signal);
  if (open.kind?.$case !== "copy") throw fieldError("open", "the first frame must specify a copy");
  const { action, path } = open.kind.value;
  checkNumber({ path: "copy.action", value: action }, { min: CopyOpen_Action.STAT, max: CopyOpen_Action.WRITE });
  if (path.length > TEXT_LENGTH_MAX) throw fieldError("copy.path", `a path has at most ${TEXT_LENGTH_MAX} bytes`);
  yield* enterTask(deps, { open, input: checkedInput(frames) }, signal);
}

export async function* portForward(
  deps: ExecDeps,
  requests: AsyncIterable<StreamFrame>,
  context: CallContext,
): AsyncGenerator<StreamFrame> {
  const frames = requests[Symbol.asyncIterator]();
  const { kind, taskId } = await readOpen(frames, "port-forward", context.signal);
  if (kind?.$case !== "forward") throw fieldError("open", "the first frame must specify the ports");
  const { ports } = kind.value;
  checkList({ path: "forward.ports", value: ports }, PORTS_MAX, (port) => checkNumber(port, { min: 1, max: 65_535 }));
  const user = authorOf(deps.store.view(), context, undefined);
  const open: StreamOpen = { taskId, kind: { $case: "forward", value: { ports, user } } };
  yield* enterTask(deps, { open, input: connectionFrames(frames) }, context.signal);
}

async function* connectionFrames(frames: AsyncIterator<StreamFrame>): AsyncGenerator<StreamFrame> {
  for (let next = await frames.next(); next.done !== true; next = await frames.next()) {
    const { frame } = next.value;
    if (frame?.$case !== "connection") throw fieldError("frame", "a client may send only connection frames here");
    const { event } = frame.value;
    const isTooLarge =
      (event?.$case === "data" && event.value.length > FRAME_BYTES_MAX) ||
      (event?.$case === "reset" && event.value.code.length + event.value.message.length > TEXT_LENGTH_MAX);
    if (isTooLarge) throw fieldError("frame", "a connection frame is too large");
    yield next.value;
  }
}
