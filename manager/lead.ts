// Starts the leader's services for each term in which this manager is the leader, and stops them when the term ends.

import { SwarmError } from "../proto/base/errors.ts";
import { Notice } from "../proto/base/notice.ts";
import type { Leadership } from "./leadership.ts";
import { Leading, type LeadingOptions } from "./leading.ts";
import type { ManagerNetwork } from "./network.ts";
import type { ReplicatedLog } from "./replication/replicated-log.ts";

/** Timeout for connecting to a joining manager. */
const PROBE_MS = 3_000;

interface LeadOptions extends Omit<LeadingOptions, "term" | "probe" | "probeHost"> {
  readonly log: ReplicatedLog;
  readonly leadership: Leadership;
  readonly network: ManagerNetwork;
}

/** Runs the leader's services whenever this manager is elected, until the signal aborts. */
export async function lead(options: LeadOptions, signal: AbortSignal): Promise<void> {
  const { leadership, log } = options;
  const changed = new Notice();
  const unsubscribe = log.subscribe(() => {
    const { leading } = leadership;
    if (leading !== undefined && leading.term !== ledTerm(log)) stopLeading(leadership, leading);
    changed.raise();
  });
  try {
    while (!signal.aborted) {
      const term = ledTerm(log);
      if (term === undefined) await changed.wait(signal);
      else await leadFor(options, term, signal);
    }
  } catch (error) {
    if (!signal.aborted) throw error;
  } finally {
    unsubscribe();
  }
}

async function leadFor(options: LeadOptions, term: number, signal: AbortSignal): Promise<void> {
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
  const leading = new Leading({
    ...options,
    term,
    probe,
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

function stopLeading(leadership: Leadership, leading: Leading): void {
  if (leadership.leading === leading) leadership.leading = undefined;
  leading.end(new SwarmError("Unavailable", "this manager is no longer the leader; try again"));
}

/** Returns the current term if this manager is the leader. */
function ledTerm(log: ReplicatedLog): number | undefined {
  const { role, term } = log.status();
  return role === "leader" ? term : undefined;
}
