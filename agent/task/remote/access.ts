// Serves the streams of `cp` and `port-forward` for this node's tasks. The leader has authorized them.

import { constants } from "node:fs";
import { containerIdOf } from "../../../proto/base/container-id.ts";
import { type CopyOpen, CopyOpen_Action, type StreamFrame } from "../../../proto/gen/streams.ts";
import { inputBytes, toFrames } from "../../../proto/rpc/stream-frames.ts";
import type { ContainerFiles } from "../../engine/files/files.ts";
import type { EngineContainer } from "../../engine/types.ts";
import type { Controller } from "../../exec/executor.ts";
import { type DialDeps, dialTask } from "./dial.ts";
import { type Dial, PortForwards } from "./forwards.ts";

interface AccessDeps extends DialDeps {
  readonly engine: { find(id: string): EngineContainer };
  readonly files: ContainerFiles;
}

export function taskAccess(deps: AccessDeps): Controller["stream"] {
  const forwards = new PortForwards();
  return async function* ({ kind, taskId }, input, signal) {
    const container = deps.engine.find(containerIdOf(taskId));
    const dial: Dial = (port, until) => dialTask(deps, { container, port }, until);
    if (kind?.$case === "forward") yield* forwards.serve({ ...kind.value, dial }, input, signal);
    if (kind?.$case === "copy") yield* copy(deps.files, { ...kind.value, container, input }, signal);
  };
}

interface Copy extends CopyOpen {
  readonly container: EngineContainer;
  readonly input: AsyncIterable<StreamFrame>;
}

async function* copy(
  files: ContainerFiles,
  { action, container, input, keepOwners, path }: Copy,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame> {
  if (action === CopyOpen_Action.READ) yield* toFrames("stdout", files.get(container, path, signal));
  else if (action === CopyOpen_Action.WRITE)
    await files.put(container, { path, tar: inputBytes(input), keepsKinds: true, isUsers: keepOwners }, signal);
  else {
    const { linkTarget, mode } = await files.stat(container, path, signal);
    const isDirectory = (mode & constants.S_IFMT) === constants.S_IFDIR;
    yield { frame: { $case: "pathKind", value: { isDirectory, linkTarget } } };
  }
  yield { frame: { $case: "exit", value: { code: 0 } } };
}
