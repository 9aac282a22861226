// Follows the leader's order for this host, and reports the host and the order's progress.

import type { ReportHost } from "../../../agent/index.ts";
import { AssertionError } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import {
  type HostOrder,
  HostOrder_Action as Action,
  HostReport,
  HostReport_Progress as Progress,
} from "../../../proto/gen/maintenance.ts";
import type { HostDeps, OrderResult } from "./deps.ts";
import { advanceReboot } from "./reboot.ts";
import { advanceUpgrade, endOtherUpgrade } from "./upgrade.ts";

const CHECK_EVERY_MS = 10_000;
const POLL_MS = 250;
const REPORT_MS_MAX = 10_000;
const REPORT_RETRY_MS = 1_000;

export interface HostOptions extends HostDeps {
  readonly needsReboot: () => Promise<boolean>;
  readonly needsUnlock: () => Promise<boolean>;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class Host {
  readonly #options: HostOptions;
  readonly #ordered = new Notifier();
  readonly #progressed = new Notifier();
  /** Undefined until a leader has said whether there is an order. */
  #current: { readonly order: HostOrder | undefined; readonly replaced: AbortController } | undefined;
  #result: (OrderResult & { readonly maintenanceId: string }) | undefined;

  constructor(options: HostOptions) {
    this.#options = options;
  }

  take(order: HostOrder | undefined): void {
    if (this.#current !== undefined && equalValues(this.#current.order, order)) return;
    this.#current?.replaced.abort();
    this.#current = { order, replaced: new AbortController() };
    this.#ordered.raise();
  }

  async run(signal: AbortSignal): Promise<void> {
    for (;;) {
      await this.#ordered.wait(signal);
      if (this.#current === undefined) continue;
      const { order, replaced } = this.#current;
      await this.#follow(order, AbortSignal.any([signal, replaced.signal])).catch((error: unknown) => {
        if (error instanceof AssertionError || !replaced.signal.aborted) throw error;
      });
    }
  }

  readonly report: ReportHost = async (leader, sessionId, signal) => {
    const { bootId, clock, installed, logger, needsReboot, needsUnlock, packages, systemd } = this.#options;
    let stored: HostReport | undefined;
    for (;;) {
      const report = HostReport.create({
        bootId,
        installed,
        hasSystemd: stored?.hasSystemd === true || (await systemd.runsDaemon()),
        needsUnlock: await needsUnlock(),
        hasPackage: packages.has(installed),
        rebootRequired: await needsReboot(),
        ...this.#result,
      });
      try {
        if (!equalValues(report, stored))
          await leader.reportHost({ sessionId, report }, { signal, timeoutMs: REPORT_MS_MAX });
        stored = report;
      } catch (error) {
        signal.throwIfAborted();
        if (error instanceof AssertionError) throw error;
        stored = undefined;
        logger.debug("failed to report the host; retrying", { error: errorText(error) });
      }
      await this.#progressed.waitAtMost(clock, stored === undefined ? REPORT_RETRY_MS : CHECK_EVERY_MS, signal);
    }
  };

  async #follow(order: HostOrder | undefined, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    // Any other order must have no effect after it has failed.
    const mayRetry = order === undefined || order.action === Action.ROLL_BACK || order.action === Action.FINISH;
    for (;;) {
      const result = await this.#advance(order, signal).catch((error: unknown): OrderResult => {
        if (error instanceof AssertionError) throw error;
        signal.throwIfAborted();
        logger.error("a step of an upgrade or reboot failed", { error: errorText(error) });
        return { progress: Progress.FAILED, error: errorText(error) };
      });
      this.#result = order && { ...result, maintenanceId: order.maintenanceId };
      this.#progressed.raise();
      if (result.progress === Progress.RESTARTING) await clock.sleep(POLL_MS, signal);
      else if (result.progress === Progress.FAILED && mayRetry) await clock.sleep(CHECK_EVERY_MS, signal);
      else return;
    }
  }

  async #advance(order: HostOrder | undefined, signal: AbortSignal): Promise<OrderResult> {
    const deps = this.#options;
    if (!(await endOtherUpgrade(deps, order?.maintenanceId, signal))) return { progress: Progress.RESTARTING };
    if (order === undefined) return { progress: Progress.NONE };
    return order.action === Action.REBOOT ? advanceReboot(deps, order, signal) : advanceUpgrade(deps, order, signal);
  }
}
