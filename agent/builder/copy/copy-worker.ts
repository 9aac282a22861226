// The Worker that holds the files of one build at a time and serves the calls from thread.ts.

import { parentPort } from "node:worker_threads";
import { defined } from "../../../proto/base/assert.ts";
import { wrapDiskFullError } from "../../../proto/base/disk-full.ts";
import { SwarmError, errorData, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { setStopFlag } from "../tree/stop.ts";
import type { WorkerReply, WorkerCall } from "./thread.ts";
import { Workspace } from "./workspace.ts";

const port = defined(parentPort, "the port of a Worker");
let workspace: Workspace | undefined;

port.on("message", (call: WorkerCall) => void answer(call).then((reply) => port.postMessage(reply)));

async function answer({ args, dir, id, name, stop }: WorkerCall): Promise<WorkerReply> {
  try {
    setStopFlag(stop);
    const current = workspace ?? new Workspace(dir);
    workspace = name === "close" ? undefined : current;
    return { id, kind: "done", value: await (current[name] as (...given: readonly unknown[]) => unknown)(...args) };
  } catch (thrown) {
    const error = wrapDiskFullError(thrown, dir);
    const known = isSwarmError(error) ? error : new SwarmError("Internal", `failed to copy files: ${errorText(error)}`);
    return { id, kind: "failed", ...errorData(known) };
  }
}
