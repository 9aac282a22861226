// Calls the leader outside of a feature's turn.

import { SwarmError, isSwarmError } from "../../../../proto/base/errors.ts";
import type { LeaderServices } from "../../../../manager/app/leader/services.ts";
import type { WorkloadDeps } from "../../workload.ts";
import type { Command, Leader } from "../feature.ts";

const TIMEOUT_MS = 5_000;

/** Throws Unavailable if there is no leader or no timely response. The call may then still take effect. */
export function callLeader<T>(
  { admin, scheduler }: WorkloadDeps,
  call: (leader: Leader & { readonly services: LeaderServices }) => Promise<T>,
): Promise<T> {
  const running = admin().leader();
  const services = running?.leading;
  return new Promise((resolve, reject) => {
    const giveUp = (): void => reject(new SwarmError("Unavailable", "no leader responds"));
    if (running === undefined || services === undefined) giveUp();
    else
      void running.process
        .ask(() => call({ running, services, control: services.control, store: running.store }))
        .then(resolve, reject)
        .finally(scheduler.after(TIMEOUT_MS, giveUp));
  });
}

/** Repeats a command until the simulation ends, with a second between attempts. */
export function everySecond(world: WorkloadDeps, command: Command): void {
  world.scheduler.after(1_000, () => {
    void callLeader(world, command)
      .catch((error: unknown) => {
        if (!isSwarmError(error)) throw error;
      })
      .then(() => everySecond(world, command));
  });
}
