// Ties a node's agent and manager to its simulated host, so that they stop and start with its daemon.

import { Readable } from "node:stream";
import { unlessCode } from "../../../proto/base/errors.ts";
import { equalValues } from "../../../proto/base/equal.ts";
import type { Random } from "../../../proto/base/random.ts";
import type { Node } from "../../../proto/gen/objects.ts";
import { FakeHost, NEW } from "../../support/clusters/fake-host.ts";
import type { AgentHooks, SimAgent } from "../agent.ts";
import type { Machine } from "../machine.ts";
import type { WorkloadDeps } from "../workload.ts";

/** Longer than the heartbeat grace. */
const SLOW_RESTART_MS = 20_000;

export class SimNode {
  readonly id: string;
  readonly host: FakeHost;
  readonly machine: Machine | undefined;
  hasLedAsNew = false;
  #stored: Node | undefined;
  #starts = 0;
  #hasPower = true;

  constructor(id: string, { machines, scheduler }: WorkloadDeps, random: Random) {
    this.id = id;
    this.machine = machines.find(({ name }) => name === id);
    this.host = new FakeHost({
      nowMs: () => scheduler.nowMs,
      restartMs: () => (this.machine === undefined && random.float() < 0.15 ? SLOW_RESTART_MS : random.int(500, 3_000)),
    });
  }

  /** `onRestart` is called when an order restarts the daemon. */
  hooks(onRestart: () => void): AgentHooks {
    const streamIds: string[] = [];
    return {
      session: ({ node, streams }) => {
        this.#stored = node ?? this.#stored;
        streamIds.push(...streams.map(({ streamId }) => streamId));
      },
      report: async ({ context, handlers, sessionId }) => {
        const { host } = this;
        const { starts } = host;
        host.obey(this.#stored?.hostOrder);
        if (host.starts > starts) onRestart();
        const report = host.report();
        if (host.isUp && !equalValues(report, this.#stored?.host))
          await handlers.reportHost({ sessionId, report }, context);
        // The network is not simulated, so its probes end at once.
        for (const value of streamIds.splice(0))
          await Array.fromAsync(handlers.stream(Readable.from([{ frame: { $case: "accept", value } }]), context)).catch(
            unlessCode("NotFound"),
          );
      },
    };
  }

  cutPower(ms: number): void {
    this.#hasPower = false;
    this.host.cutPower(ms);
    this.machine?.kill("lose");
  }

  tick(agent: SimAgent): void {
    const { host, machine } = this;
    host.tick();
    if (host.isUp && host.version === NEW && machine?.running?.leading !== undefined) {
      if (host.defect === "cannot lead") host.stop(1_000);
      else this.hasLedAsNew = true;
    }
    if (host.starts > this.#starts) {
      this.#starts = host.starts;
      machine?.kill("keep");
      agent.leave(Infinity, { hostAnswers: this.#hasPower, endsSession: true });
    } else if (host.isUp && agent.isAway) {
      this.#hasPower = true;
      machine?.boot();
      agent.comeBack();
    }
  }
}
