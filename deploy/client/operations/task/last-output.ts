// Reports what a failed task printed last.

import { isSwarmError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";

const OUTPUT_LINES = 10;

/** Reads a failed task's last output from its capsule, because the service and its logs may already be removed. */
export async function reportOutput(client: OperationClient, task: string, onProgress: OnProgress): Promise<void> {
  if (task === "") return;
  const control = await client.control();
  const request = { task, service: "", nodeRef: "", withLog: true };
  try {
    for await (const { capsules } of control.capsules(request, { signal: client.signal })) {
      const capsule = capsules[0]?.capsule;
      if (capsule === undefined || capsule.log.length === 0) continue;
      onProgress({
        kind: "warning",
        message: asWarning("progress", `Last output of task ${capsule.taskName} (${task}):`),
      });
      for (const { data } of capsule.log.slice(-OUTPUT_LINES))
        onProgress({ kind: "warning", message: asWarning("progress", `  ${Buffer.from(data).toString()}`) });
      return;
    }
  } catch (error) {
    // The failure is still reported without the output.
    if (!isSwarmError(error)) throw error;
  }
}
