// Records an exec, attach, copy or port forward in a task before the request reaches the leader.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { CopyOpen_Action, type StreamFrame, type StreamOpen } from "../../../../proto/gen/streams.ts";
import { normalizeTask } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import type { CallContext } from "../../../../proto/rpc/caller.ts";
import { onEachRequest } from "../../../../proto/rpc/each-request.ts";
import type { GateDeps } from "../deps.ts";

/** Passes the client's frames on. */
export function auditedExec(
  { audit, control }: Pick<GateDeps, "audit" | "control">,
  frames: AsyncIterable<StreamFrame>,
  context: CallContext,
): AsyncIterable<StreamFrame> {
  const nameOf = (ref: string): Promise<string> =>
    control.getTask({ ref }, context).then(
      (task) => taskName(normalizeTask(task)),
      (error: unknown) => {
        if (!isSwarmError(error)) throw error;
        return ref;
      },
    );
  let isFirst = true;
  return onEachRequest(frames, async ({ frame }) => {
    if (!isFirst) return;
    isFirst = false;
    if (frame?.$case !== "open") return;
    const { kind, taskId } = frame.value;
    const entry = entryOf(kind);
    if (entry !== undefined) await audit.access(context.caller, { ...entry, target: `task ${await nameOf(taskId)}` });
  });
}

function entryOf(kind: StreamOpen["kind"]): { readonly action: string; readonly detail: string } | undefined {
  if (kind?.$case === "exec") return { action: "exec", detail: kind.value.args[0] ?? "" };
  if (kind?.$case === "forward") return { action: "port-forward", detail: kind.value.ports.join(", ") };
  if (kind?.$case !== "copy") return { action: "attach", detail: "" };
  const { action, path } = kind.value;
  if (action === CopyOpen_Action.STAT) return undefined;
  return { action: "cp", detail: `${action === CopyOpen_Action.READ ? "from" : "to"} ${path}` };
}
