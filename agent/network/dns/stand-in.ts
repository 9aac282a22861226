// Answers the containers' DNS queries while no daemon runs. It lets go of a container when that exits or a daemon takes
// it over, and finishes with the last one.

import { closeSocketsExcept } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { type Resolver, hasProcessExited } from "../component.ts";
import { DnsHandover } from "./handover.ts";
import { Resolvers } from "./resolvers.ts";
import { type SavedNamesOptions, loadSavedNames } from "./saved-names.ts";
import { SocketRecords } from "./socket-records.ts";

const CHECK_MS = 200;

export interface StandInOptions extends Omit<SavedNamesOptions, "nodeId" | "isOurs"> {
  readonly generation: number;
  /** 1, or more if earlier stand-ins crashed. */
  readonly turn: number;
}

/** Resolves when no container is left or the signal aborts. If it rejects, another stand-in starts after the exit. */
export async function runStandIn(options: StandInOptions, signal: AbortSignal): Promise<void> {
  const { clock, logger } = options;
  const records = new SocketRecords(options.runDir, options.generation);
  const running = records.all().filter(({ pid }) => !hasProcessExited(pid));
  if (running.length === 0) return;
  records.saveHolderPid(process.pid);
  const handover = new DnsHandover(options, records, options.turn);
  const resolvers = new Resolvers({ ...options, handover });
  const isOurs = async (id: string): Promise<boolean> => (await resolvers.isReached(id)) && records.has(id);
  const resolverOf = await loadSavedNames({ ...options, nodeId: records.nodeId(), isOurs }, signal);
  const served = new Map<string, Resolver>();
  for (const resolver of running.flatMap((record) => resolverOf(record) ?? []))
    if (records.has(resolver.containerId)) served.set(resolver.containerId, resolver);
  // The network thread has sockets too. It starts again on its next use.
  await options.worker.stop();
  closeSocketsExcept(running.flatMap(({ containerId, tcp, udp }) => (served.has(containerId) ? [tcp, udp] : [])));
  const warn = (error: unknown): void => logger.warn("failed to serve a container", { error: errorText(error) });
  await Promise.all([...served.values()].map((resolver) => resolvers.serve(resolver).catch(warn)));

  const draining: Promise<void>[] = [];
  const letGo = (id: string): void => {
    served.delete(id);
    draining.push(resolvers.drain(id));
  };
  while (served.size > 0 && !signal.aborted) {
    await new Promise<void>((resolve) => clock.after(CHECK_MS, resolve));
    for (const [id, { pid }] of served) if (hasProcessExited(pid) || !records.has(id)) letGo(id);
  }
  handover.close();
  await Promise.all(draining);
}
