// Reports this node's volumes to the leader: all of them at the start of a session, and then only changes. Also asks
// the leader which volumes the services need.

import { isDeepStrictEqual } from "node:util";
import { abortable, withDeadline } from "../../proto/base/abort.ts";
import { AssertionError } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../proto/base/errors.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { DispatcherService } from "../../proto/gen/dispatcher.ts";
import type { StreamFrame } from "../../proto/gen/streams.ts";
import type { NeededVolumesResponse, VolumeReport, VolumesOpen, DirectoryQuery } from "../../proto/gen/volumes.ts";
import { VOLUME_PAGE_MAX } from "../../proto/model/volume/volume.ts";
import type { Client } from "../../proto/rpc/methods.ts";
import { VolumeInventory } from "./inventory.ts";
import type { LocalVolumes } from "./local.ts";
import type { FetchSeed } from "./seed.ts";
import { TrashReporter } from "./trash/reporter.ts";

const CHECK_EVERY_MS = 5_000;
/** While the trash has entries on a nearly full disk. */
const URGENT_CHECK_EVERY_MS = 1_000;
const REPORT_MS_MAX = 10_000;
/** How long a command waits for its change to reach the leader. */
const FLUSH_MS_MAX = 2_000;
/** How long a prune or a removal waits for the leader. It is long enough for an election. */
const REQUEST_MS_MAX = 10_000;
const RETRY_MS = 200;

type Leader = Pick<Client<typeof DispatcherService>, "neededVolumes" | "reportTrash" | "reportVolumes">;
/** The reports that the leader has stored, by volume name. */
type Stored = ReadonlyMap<string, VolumeReport>;

interface ReporterOptions {
  readonly volumes: LocalVolumes;
  readonly fetchSeed: FetchSeed;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class VolumeReporter {
  readonly #options: ReporterOptions;
  readonly #inventory: VolumeInventory;
  /** Callers of `flush` that wait for the next report. */
  readonly #waiting = new Set<Notifier>();
  #leader: Leader | undefined;

  constructor(options: ReporterOptions) {
    this.#options = options;
    this.#inventory = new VolumeInventory(options.volumes);
  }

  get isConnected(): boolean {
    return this.#leader !== undefined;
  }

  readonly serve = (open: VolumesOpen, signal: AbortSignal): AsyncIterable<StreamFrame> => {
    if (open.history !== undefined) return this.#history(open.history, signal);
    return open.directory === undefined ? this.#inventory.list(open, signal) : this.#compare(open.directory, signal);
  };

  async *#history(name: string, signal: AbortSignal): AsyncGenerator<StreamFrame, void, undefined> {
    yield* (await import("./btrfs/history/answer.ts")).answerHistory(this.#options.volumes, name, signal);
  }

  async *#compare(query: DirectoryQuery, signal: AbortSignal): AsyncGenerator<StreamFrame, void, undefined> {
    yield* (await import("./sent/compare.ts")).answerQuery(this.#options, query, signal);
  }

  /** Reports for one session, until the signal aborts. */
  async run(leader: Leader, sessionId: string, signal: AbortSignal): Promise<void> {
    const { clock, logger, volumes } = this.#options;
    let stored: Stored | undefined;
    const trash = new TrashReporter({ leader, sessionId, volumes, clock });
    this.#leader = leader;
    try {
      for (;;) {
        const waiting = [...this.#waiting];
        try {
          stored = await abortable(this.#report({ leader, sessionId, stored, trash }, signal), signal);
          for (const reported of waiting) reported.raise();
        } catch (error) {
          signal.throwIfAborted();
          if (error instanceof AssertionError) throw error;
          stored = undefined;
          logger.warn("failed to report this node's volumes; retrying", { error: errorText(error) });
        }
        await volumes.changed.waitAtMost(clock, trash.isUrgent ? URGENT_CHECK_EVERY_MS : CHECK_EVERY_MS, signal);
      }
    } finally {
      this.#leader = undefined;
    }
  }

  /** Waits briefly for the leader to receive the current state. If it does not respond, the report is sent later. */
  async flush(signal: AbortSignal): Promise<void> {
    const reported = new Notifier();
    this.#waiting.add(reported);
    this.#options.volumes.changed.raise();
    await reported.waitAtMost(this.#options.clock, FLUSH_MS_MAX, signal).finally(() => this.#waiting.delete(reported));
  }

  /** Returns which of the given volumes (at most one page) a service refers to, or the reason why that is unknown. */
  async needed(names: readonly string[], signal: AbortSignal): Promise<readonly string[] | "no leader"> {
    return (await this.#query(names, signal))?.names ?? "no leader";
  }

  /** Returns those of the given replicas and retired copies whose current copy is known to be on a ready node. */
  async superseded(names: readonly string[], signal: AbortSignal): Promise<readonly string[]> {
    return names.length === 0 || !this.isConnected ? [] : ((await this.#query(names, signal))?.superseded ?? []);
  }

  /** Returns the hostnames of the other nodes that have a copy, or undefined if no leader can tell. */
  async elsewhere(name: string, signal: AbortSignal): Promise<readonly string[] | undefined> {
    return (await this.#query([name], signal))?.elsewhere?.names;
  }

  async #query(names: readonly string[], parent: AbortSignal): Promise<NeededVolumesResponse | undefined> {
    const { clock } = this.#options;
    try {
      return await withDeadline({ clock, ms: REQUEST_MS_MAX, what: "asking the leader", parent }, async (signal) => {
        for (;;) {
          try {
            if (this.#leader !== undefined) return await this.#leader.neededVolumes({ names }, { signal });
          } catch (error) {
            if (!isSwarmError(error)) throw error;
          }
          await clock.sleep(RETRY_MS, signal);
        }
      });
    } catch (error) {
      parent.throwIfAborted();
      if (isSwarmError(error, "DeadlineExceeded")) return undefined;
      throw error;
    }
  }

  /** Returns what the leader has stored afterwards, or undefined if it cannot store volumes yet. */
  async #report(
    to: {
      readonly leader: Leader;
      readonly sessionId: string;
      readonly stored: Stored | undefined;
      readonly trash: TrashReporter;
    },
    signal: AbortSignal,
  ): Promise<Stored | undefined> {
    const { leader, sessionId, stored } = to;
    const { logger, volumes } = this.#options;
    const { removals, reports } = await this.#inventory.take(signal);
    // In this order, whoever sees that a volume is gone also finds it in the trash.
    await to.trash.report(signal).catch((error: unknown) => {
      signal.throwIfAborted();
      if (error instanceof AssertionError) throw error;
      logger.warn("failed to report this node's trash; retrying", { error: errorText(error) });
    });
    const names = new Set(reports.map(({ name }) => name));
    // Only a complete report can convey that a volume has disappeared.
    const isComplete = stored === undefined || [...stored.keys()].some((name) => !names.has(name));
    const due = isComplete ? reports : reports.filter((report) => differs(report, stored.get(report.name)));
    for (let from = 0; from < due.length || (isComplete && from === 0); from += VOLUME_PAGE_MAX) {
      const page = due.slice(from, from + VOLUME_PAGE_MAX);
      const through = from + page.length < due.length ? (page.at(-1)?.name ?? "") : "";
      const complete = isComplete ? { after: due[from - 1]?.name ?? "", through } : undefined;
      const answer = await leader.reportVolumes(
        { sessionId, volumes: page, complete },
        { signal, timeoutMs: REPORT_MS_MAX },
      );
      volumes.gate.take(answer.stored ? page : reports, answer.outdated?.names ?? []);
      if (!answer.stored) {
        // Such a cluster has no home to release, and a retained removal could wrongly release a later one.
        await volumes.acknowledge([...removals.values()], signal);
        return undefined;
      }
      await volumes.acknowledge(
        page.flatMap(({ name }) => removals.get(name) ?? []),
        signal,
      );
    }
    return new Map(
      reports.filter(({ present }) => present).map((report) => [report.name, { ...report, removed: false }]),
    );
  }
}

/** Devices are reported each time, because the leader cannot store where they are until an upgrade has finished. */
function differs(report: VolumeReport, stored: VolumeReport | undefined): boolean {
  return report.removed || report.hostStorage !== undefined || !isDeepStrictEqual(report, stored);
}
