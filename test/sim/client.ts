// A register client. It sends one call after another to some manager, usually the leader.

import { SwarmError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import type { Admin } from "./admin.ts";
import type { Checks } from "./checks.ts";
import type { Machine, Running } from "./machine.ts";
import type { Registers } from "./registers.ts";
import type { Scheduler } from "./scheduler.ts";

export const CLIENT_TIMEOUT_MS = 12_000;

interface ClientWorld {
  readonly scheduler: Scheduler;
  readonly machines: readonly Machine[];
  readonly admin: Admin;
  readonly registers: Registers;
  readonly checks: Checks;
  readonly pauseMs: number;
  readonly isWorking: () => boolean;
}

export function startClient(world: ClientWorld, random: Random): void {
  const { admin, checks, isWorking, machines, pauseMs, registers, scheduler } = world;
  const next = (): void => {
    scheduler.after(random.float() * pauseMs, () => {
      if (!isWorking()) return;
      const running = pick(machines, random);
      if (running === undefined) {
        next();
        return;
      }
      const abort = new AbortController();
      let isOver = false;
      const over = (): void => {
        if (isOver) return;
        isOver = true;
        cancel();
        next();
      };
      const cancel = scheduler.after(CLIENT_TIMEOUT_MS, () => {
        abort.abort(new SwarmError("Cancelled", "the client waits no longer"));
        over();
      });
      const readBarrier = async (signal: AbortSignal): Promise<void> => {
        const wasRemoved = admin.isRemoved(running.raftId);
        await running.log.readBarrier(signal);
        checks.check(!wasRemoved, () => `${running.name} answers a read as ${running.raftId}, which was removed`);
      };
      const manager = { store: running.store, readBarrier };
      void running.process.ask(() => registers.call(manager, abort.signal)).then(over);
    });
  };
  next();
}

function pick(machines: readonly Machine[], random: Random): Running | undefined {
  const up = machines.flatMap(({ running }) => (running === undefined ? [] : [running]));
  const leaders = up.filter((running) => running.leads !== undefined);
  const from = leaders.length > 0 && random.float() < 0.7 ? leaders : up;
  return from[random.int(0, from.length)];
}
