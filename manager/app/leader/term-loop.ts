// Starts the leader's services for each term in which this manager is the leader, and stops them when the term ends.

import { childSignal } from "../../../proto/base/abort.ts";
import { SwarmError, unavailable } from "../../../proto/base/errors.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { because } from "../../../proto/base/reason.ts";
import { LEVEL } from "../../../proto/model/levels.ts";
import { isMigrated } from "../../../proto/model/migrated.ts";
import type { LeaderLocator } from "./locator.ts";
import { migrateAsLeader } from "../../lifecycle/migrations/on-leader.ts";
import { LeaderServices } from "./services.ts";
import type { ManagerNetwork } from "../../mechanisms/peers/network.ts";
import type { ReplicatedLog } from "../../persistence/replication/replicated-log.ts";
import type { LeaderServicesOptions } from "./options.ts";

/** Timeout for connecting to a joining manager. */
const PROBE_MS = 3_000;

interface TermLoopOptions extends Omit<LeaderServicesOptions, "term" | "probe" | "probeHost"> {
  readonly log: ReplicatedLog;
  readonly leadership: LeaderLocator;
  readonly network: ManagerNetwork;
}

/** Runs the leader's services whenever this manager is elected, until the signal aborts. */
export async function runLeaderTerms(options: TermLoopOptions, signal: AbortSignal): Promise<void> {
  const { leadership, log } = options;
  const changed = new Notifier();
  const unsubscribe = log.subscribe(() => {
    const { leading } = leadership;
    if (leading !== undefined && leading.term !== leaderTerm(log)) stopLeading(leadership, leading);
    changed.raise();
  });
  try {
    while (!signal.aborted) {
      const term = leaderTerm(log);
      if (term === undefined) await changed.wait(signal);
      else if (await migrateFirst(options, term, signal)) await runTerm(options, term, signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    unsubscribe();
  }
}

/** Keeps the leader's services from seeing objects in their old forms. Returns false if the term ended meanwhile. */
async function migrateFirst(options: TermLoopOptions, term: number, signal: AbortSignal): Promise<boolean> {
  const { log, store } = options;
  if (isMigrated(store.view(), LEVEL)) return true;
  using during = childSignal(signal);
  const unsubscribe = log.subscribe(() => {
    if (leaderTerm(log) !== term) during.abort(unavailable("this manager is no longer the leader"));
  });
  try {
    await migrateAsLeader(options, during.signal);
  } catch (error) {
    if (!during.signal.aborted) throw error;
  } finally {
    unsubscribe();
  }
  return !during.signal.aborted;
}

async function runTerm(options: TermLoopOptions, term: number, signal: AbortSignal): Promise<void> {
  const { leadership, logger, network } = options;
  const probe = async (addr: string, parent: AbortSignal): Promise<void> => {
    const link = network.connect(addr);
    try {
      await link.ready({ timeoutMs: PROBE_MS, signal: parent });
    } finally {
      link.close();
    }
  };
  const { probeHost } = network;
  const leading = new LeaderServices({
    ...options,
    term,
    probe,
    probeLock: network.probeLock,
    ...(probeHost === undefined ? {} : { probeHost }),
  });
  logger.info("this manager is now the leader", { term });
  const stop = (): void => stopLeading(leadership, leading);
  signal.addEventListener("abort", stop, { once: true });
  leadership.leading = leading;
  try {
    await leading.run();
  } finally {
    signal.removeEventListener("abort", stop);
    stopLeading(leadership, leading);
    logger.info("this manager is no longer the leader", { term });
  }
}

function stopLeading(leadership: LeaderLocator, leading: LeaderServices): void {
  if (leadership.leading === leading) leadership.leading = undefined;
  leading.end(
    new SwarmError("Unavailable", "this manager is no longer the leader; try again", {
      reason: because("leader-lost"),
    }),
  );
}

/** Returns the current term if this manager is the leader. */
function leaderTerm(log: ReplicatedLog): number | undefined {
  const { role, term } = log.status();
  return role === "leader" ? term : undefined;
}
