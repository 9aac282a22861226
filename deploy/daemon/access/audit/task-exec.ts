// Records an exec or attach in a task before the request reaches the leader.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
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
    const program = kind?.$case === "exec" ? (kind.value.args[0] ?? "") : undefined;
    await audit.exec(context.caller, `task ${await nameOf(taskId)}`, program);
  });
}
