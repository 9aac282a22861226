// Tells the leader what this node has at the host paths that services use. Each response names the paths for the
// next report, so the node also examines those of tasks that it has never run.

import { AssertionError } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, hasReason } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { DispatcherService } from "../../proto/gen/dispatcher.ts";
import type { HostPathReport } from "../../proto/gen/volumes.ts";
import { HOST_PATHS_MAX } from "../../proto/model/volume/host-path.ts";
import type { Client } from "../../proto/rpc/methods.ts";
import { readHostMounts } from "./host-mounts.ts";
import { examineHostPath, isEmptyDirectory } from "./host-storage.ts";

const REPORT_EVERY_MS = 5_000;
const REPORT_MS_MAX = 10_000;

type Leader = Pick<Client<typeof DispatcherService>, "reportHostPaths">;

export class HostPathReporter {
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #wake = new Notifier();
  /** One for each task that waits for the next report. */
  readonly #waiting = new Set<Notifier>();

  constructor({ clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Resolves once a leader has stored a report that began after this call. Without a leader, it waits for one. */
  async untilReported(signal: AbortSignal): Promise<void> {
    const reported = new Notifier();
    this.#waiting.add(reported);
    this.#wake.raise();
    await reported.wait(signal).finally(() => this.#waiting.delete(reported));
  }

  /** Reports for one session, until the signal aborts. */
  async run(leader: Leader, sessionId: string, signal: AbortSignal): Promise<void> {
    let paths: readonly string[] = [];
    const report = async (): Promise<void> => {
      const request = { sessionId, paths: await examine(paths) };
      const response = await leader.reportHostPaths(request, { signal, timeoutMs: REPORT_MS_MAX });
      paths = response.paths.slice(0, HOST_PATHS_MAX);
    };
    for (;;) {
      let released = [...this.#waiting];
      try {
        const reported = new Set(paths);
        await report();
        if (paths.some((path) => !reported.has(path))) await report();
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError) throw error;
        // A 0.4.0 leader has no use for the reports.
        if (!hasReason(error, "unimplemented")) {
          this.#logger.warn("failed to report this node's host paths; retrying", { error: errorText(error) });
          released = [];
        }
      }
      for (const each of released) each.raise();
      await this.#wake.waitAtMost(this.#clock, REPORT_EVERY_MS, signal);
    }
  }
}

async function examine(paths: readonly string[]): Promise<readonly HostPathReport[]> {
  const mounts = paths.length === 0 ? [] : await readHostMounts();
  const reports: HostPathReport[] = [];
  for (const path of paths) {
    const found = await examineHostPath(path, mounts);
    if (found !== undefined)
      reports.push({ path, ...found, empty: (await isEmptyDirectory(path, mounts)) || undefined });
  }
  return reports;
}
