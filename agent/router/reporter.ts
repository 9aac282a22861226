// Sends reports to the leader one at a time, so that a slow leader never delays changes to HAProxy.

import { withDeadline } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import { equalValues } from "../../proto/base/equal.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { RouterReport } from "../../proto/gen/routes.ts";
import type { RouterOptions } from "./types.ts";

const SEND_MS_MAX = 5_000;

export type Status = Omit<RouterReport, "intervalMs" | "traffic">;
export type Measurement = Pick<RouterReport, "intervalMs" | "traffic">;

export const NOT_MEASURED: Measurement = { intervalMs: 0, traffic: [] };

export class Reporter {
  readonly #options: Pick<RouterOptions, "report" | "clock" | "logger">;
  readonly #due = new Notifier();
  #status: Status | undefined;
  #measurement = NOT_MEASURED;

  constructor(options: Pick<RouterOptions, "report" | "clock" | "logger">) {
    this.#options = options;
  }

  /** Reports a status if it has changed, or if it comes with a measurement, which replaces one that is still unsent. */
  offer(status: Status, measurement: Measurement | undefined): void {
    if (measurement === undefined && equalValues(status, this.#status)) return;
    this.#status = status;
    this.#measurement = measurement ?? this.#measurement;
    this.#due.raise();
  }

  async run(parent: AbortSignal): Promise<void> {
    const { clock, logger, report } = this.#options;
    for (;;) {
      await this.#due.wait(parent);
      if (this.#status === undefined) continue;
      const next = { ...this.#status, ...this.#measurement };
      this.#measurement = NOT_MEASURED;
      try {
        await withDeadline({ clock, ms: SEND_MS_MAX, what: "a router's report", parent }, (signal) =>
          report(next, signal),
        );
      } catch (error) {
        if (parent.aborted || error instanceof AssertionError) throw error;
        // The status is sent again within a second. Traffic is not, because the leader may have counted it.
        logger.debug(`cannot report to the leader: ${errorText(error)}`);
      }
    }
  }
}
