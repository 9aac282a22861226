// Reports this node's trash for one session: at its start, after each change, and while the disk is about to be full.

import type { Clock } from "../../../proto/base/clock.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { DispatcherService } from "../../../proto/gen/dispatcher.ts";
import type { Client } from "../../../proto/rpc/methods.ts";
import type { LocalVolumes } from "../local.ts";
import type { Trashed } from "./entry.ts";

const REPORT_MS_MAX = 10_000;

interface Session {
  readonly leader: Pick<Client<typeof DispatcherService>, "reportTrash">;
  readonly sessionId: string;
  readonly volumes: Pick<LocalVolumes, "changed" | "trash" | "trashBytes">;
  readonly clock: Clock;
}

export class TrashReporter {
  /** Whether the trash has entries on a nearly full disk, which must then be checked more often. */
  isUrgent = false;
  readonly #session: Session;
  /** What the leader has. */
  #stored: { readonly entries: readonly Trashed[]; readonly measured: number; readonly excess: number } | undefined;
  #isMeasuring = false;

  constructor(session: Session) {
    this.#session = session;
  }

  /** Sends the trash if the leader lacks something. After a failure, the next call sends it again. */
  async report(signal: AbortSignal): Promise<void> {
    const { clock, leader, sessionId, volumes } = this.#session;
    const { trash } = volumes;
    const entries = trash.list();
    const code = entries.length === 0 ? undefined : await import("./report.ts");
    const { excess = 0, isNear = false } = (await code?.pressureOn(trash, entries)) ?? {};
    const measured = entries.filter((entry) => trash.sizes.has(entry)).length;
    this.isUrgent = isNear;
    if (measured < entries.length && !this.#isMeasuring) void this.#measure(signal);
    const last = this.#stored;
    if (last?.entries === entries && last.measured === measured && last.excess === 0 && excess === 0) return;
    this.#stored = undefined;
    const pages = code?.pagesOf(trash, { entries, nowMs: clock.now() }) ?? [];
    try {
      for (const page of pages.length > 0 ? pages : [{ entries: [], after: "", through: "" }]) {
        const request = { ...page, sessionId, excessBytes: excess };
        if (!(await leader.reportTrash(request, { signal, timeoutMs: REPORT_MS_MAX })).stored) return;
      }
    } catch (error) {
      // A leader of 0.4.0 lacks the call.
      if (isSwarmError(error, "FailedPrecondition")) return;
      throw error;
    }
    this.#stored = { entries, measured, excess };
  }

  /** A large volume takes long to measure, so its size follows in a later report. */
  async #measure(signal: AbortSignal): Promise<void> {
    const { volumes } = this.#session;
    this.#isMeasuring = true;
    // It fails only when the session ends.
    await volumes.trashBytes(signal).catch(() => undefined);
    this.#isMeasuring = false;
    volumes.changed.raise();
  }
}
