// Prepares the node for the shutdown of its host: withdraws traffic, stops all containers, hands over protected volumes
// and transfers leadership. Leases stay armed. Afterwards the daemon starts no container until it is restarted.

import type { AgentComponents, ContainerView } from "../../../agent/index.ts";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { shortList } from "../../../proto/base/text.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { DaemonContext } from "../components.ts";
import type { Membership } from "../membership/membership.ts";

/** Added to the longest grace period, for withdrawing a task, killing it and unmounting its volumes. */
const STOP_MARGIN_MS = 60_000;
const STOP_MS_MAX = 20 * 60_000;
/** For a volume's final copy and its activation on the target, once the containers have stopped. */
const HANDOVER_MS_MAX = 5 * 60_000;
/** The handover ends this long after the start at the latest, which is within tsswarm-shutdown.service's timeout. */
const SHUTDOWN_MS_MAX = 26 * 60_000;
const LEADERSHIP_TRANSFER_MS = 5_000;
const NAMES_MAX = 5;

type ShutdownContext = Pick<DaemonContext, "clock" | "logger"> & { readonly components: AgentComponents };
/** A locked manager has only its agent. */
type Member = Pick<Membership, "agent"> & Partial<Pick<Membership, "manager">>;

/** Throws DeadlineExceeded, naming the containers that did not stop. */
export async function shutDownNode(context: ShutdownContext, membership: Member | undefined): Promise<void> {
  const { clock, components, logger } = context;
  const endMs = clock.monotonicMs() + SHUTDOWN_MS_MAX;
  // Not tied to the caller: once traffic is withdrawn, the stop must finish even if the client disconnects.
  const { signal } = new AbortController();
  logger.info("the host is shutting down; stopping all containers");
  await membership?.agent.prepareShutdown(signal);
  try {
    // A build step that exits with 0 on its stop signal must not be cached as a success.
    await components.endBuilds();
    await stopContainers(context, membership);
  } finally {
    await membership?.agent.untilReported(signal);
    await membership?.agent.untilHandedOver(Math.min(HANDOVER_MS_MAX, endMs - clock.monotonicMs()), signal);
    await components.volumeLeases.flush();
    // Last, because a new leader cannot withdraw tasks from nodes that have not reconnected yet.
    await membership?.manager?.handOver(AbortSignal.timeout(LEADERSHIP_TRANSFER_MS));
  }
  logger.info("all containers have stopped; restart the daemon to run them again");
}

async function stopContainers(context: ShutdownContext, membership: Member | undefined): Promise<void> {
  const { clock, components } = context;
  const { engine } = components;
  const running = (): readonly ContainerView[] =>
    engine
      .list()
      .map((container) => container.view())
      .filter(({ state }) => state.pid !== 0);
  const graces = running().map(({ config }) => config.container.stopGraceMs ?? DEFAULTS.stopGraceMs);
  // A negative grace period is unlimited.
  const longestMs = graces.reduce((most, ms) => Math.max(most, ms < 0 ? Infinity : ms), 0);
  const ms = Math.min(STOP_MS_MAX, longestMs + STOP_MARGIN_MS);
  try {
    await withDeadline({ clock, ms, what: "stopping containers" }, (signal) =>
      Promise.all([membership?.agent.stopTasks(signal), abortable(engine.shutDown(), signal)]),
    );
  } catch (error) {
    if (!isSwarmError(error, "DeadlineExceeded") || running().length === 0) throw error;
  }
  const names = running().map(({ name }) => name);
  if (names.length > 0)
    throw new SwarmError(
      "DeadlineExceeded",
      `some containers did not stop: ${shortList(names, NAMES_MAX)}; see the daemon's log for the reason`,
    );
}
