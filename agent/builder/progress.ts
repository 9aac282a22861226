// Reports build progress to the client. Every started step is reported as done or failed before the build ends.

import { abortable } from "../../proto/base/abort.ts";
import { errorText } from "../../proto/base/errors.ts";
import type { WarningText } from "../../proto/base/warning.ts";
import { keyOf } from "./cache/keys.ts";
import type { BuildRequest, BuildStep, SourceLocation, ReportStatus } from "./types.ts";

export interface StepReporter {
  readonly report: ReportStatus;
  warn(text: WarningText, source?: SourceLocation): void;
  running(containerId: string): void;
  log(stream: "stdout" | "stderr", bytes: Uint8Array): Promise<void>;
}

export interface StepEnd {
  readonly isCached: boolean;
  /** The ID of the state after the step. */
  readonly id: string;
}

export class Progress {
  readonly #emit: BuildRequest["progress"];
  readonly #buildId: string;
  readonly #signal: AbortSignal;
  #steps = 0;

  constructor(emit: BuildRequest["progress"], buildId: string, signal: AbortSignal) {
    this.#emit = emit;
    this.#buildId = buildId;
    this.#signal = signal;
  }

  async internal<T>(name: string, action: (shown: StepReporter) => Promise<T>): Promise<T> {
    return (await this.step({ name }, async (shown) => ({ value: await action(shown), isCached: false, id: "" })))
      .value;
  }

  async step<T extends StepEnd>(
    title: Omit<BuildStep, "id">,
    action: (shown: StepReporter) => Promise<T> | T,
  ): Promise<T> {
    const [emit, signal] = [this.#emit, this.#signal];
    const step = { ...title, id: `sha256:${keyOf(this.#buildId, this.#steps++)}` };
    signal.throwIfAborted();
    void emit({ step, kind: "started" });
    try {
      const end = await action({
        report: (status) => void emit({ step, kind: "status", ...status }),
        warn: (text, source) => void emit({ step, kind: "warning", text, ...(source === undefined ? {} : { source }) }),
        running: (containerId) => void emit({ step, kind: "running", containerId }),
        log: (stream, bytes) => abortable(Promise.resolve(emit({ step, kind: "log", stream, bytes })), signal),
      });
      void emit({ step, kind: "done", isCached: end.isCached, resultId: end.id && `sha256:${end.id}` });
      return end;
    } catch (error) {
      void emit({ step, kind: "failed", message: signal.aborted ? "context canceled" : errorText(error) });
      throw error;
    }
  }
}
