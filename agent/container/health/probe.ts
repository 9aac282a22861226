// Runs one health check as an exec, kills it on timeout, and captures the start of its output.

import { type Container, runCommand } from "../../../native/index.ts";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { printDuration } from "../../../proto/base/units.ts";
import type { HealthCheck } from "./config.ts";
import { HEALTH_OUTPUT_BYTES_MAX, type HealthResult } from "./log.ts";

/** Rejects only if `signal` aborts, which also kills the command. */
export async function runHealthCheck(
  options: {
    readonly container: Pick<Container, "exec">;
    readonly check: Pick<HealthCheck, "args" | "timeoutMs">;
    readonly clock: Clock;
  },
  signal: AbortSignal,
): Promise<HealthResult> {
  const { check, clock, container } = options;
  const startedAtMs = clock.now();
  const output = new Output();
  const result = (exitCode: number, text: string): HealthResult => {
    return { startedAtMs, endedAtMs: clock.now(), exitCode, output: text };
  };
  try {
    const what = "the health check";
    const code = await withDeadline({ clock, ms: check.timeoutMs, what, parent: signal }, (soon) =>
      runCommand(container, { args: check.args, onOutput: (chunk) => output.take(chunk) }, soon),
    );
    return result(code, output.text);
  } catch (error) {
    signal.throwIfAborted();
    if (!isSwarmError(error, "DeadlineExceeded")) return result(-1, errorText(error));
    const late = `Health check exceeded timeout (${printDuration(check.timeoutMs)})`;
    return result(-1, output.text === "" ? late : `${late}: ${output.text}`);
  }
}

/** Keeps the start of the output. The rest is read and discarded, so that the command never blocks on a write. */
class Output {
  #kept = Buffer.alloc(0);

  get text(): string {
    return this.#kept.toString("utf8").trim();
  }

  take(chunk: Buffer): void {
    const room = HEALTH_OUTPUT_BYTES_MAX - this.#kept.length;
    if (room > 0) this.#kept = Buffer.concat([this.#kept, chunk.subarray(0, room)]);
  }
}
