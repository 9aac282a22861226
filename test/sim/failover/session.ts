// Connects a simulated host to its agent, which has a session only while the daemon runs and reaches the managers.

import {
  type AssignmentChange,
  AssignmentChange_Action,
  AssignmentsMessage,
  AssignmentsMessage_Type,
} from "../../../proto/gen/dispatcher.ts";
import type { AgentHooks, SimAgent } from "../agent.ts";
import type { Daemon } from "./daemon.ts";
import type { Host } from "./host.ts";
import { MANAGERS } from "./links.ts";
import type { World } from "./world.ts";

/** A task that is told to stop on a returning node keeps writing for this long, unless it is frozen. */
const STOP_GRACE_MS = 10_000;

export class Session {
  readonly #world: World;
  readonly #host: Host;
  /** By job ID. */
  readonly #jobs = new Map<string, AssignmentChange>();
  #daemon: Daemon | undefined;
  #stopping: Daemon["stopping"];
  #awayMs = -Infinity;

  constructor(world: World, host: Host) {
    this.#world = world;
    this.#host = host;
  }

  hooks(): AgentHooks {
    const host = this.#host;
    return {
      describe: () => ({ engineVersion: host.engineVersion, shuttingDown: host.daemon?.stopping === "host" }),
      isBusy: () => host.hasWriter && this.#world.scheduler.nowMs < this.#awayMs + STOP_GRACE_MS,
      session: ({ awaitsHandover, hasMovingTasks, node }) => {
        if (host.daemon)
          host.daemon.mayShutDown =
            node?.description?.shuttingDown === true && hasMovingTasks !== true && awaitsHandover !== true;
      },
      follow: (connection) => {
        if (host.daemon) host.daemon.connection = connection;
        return Promise.resolve();
      },
      take: ({ changes, type }) => {
        if (type === AssignmentsMessage_Type.COMPLETE) this.#jobs.clear();
        for (const { action, item } of changes) {
          if (item?.$case !== "volumeJob" || item.value.job === undefined) continue;
          if (action === AssignmentChange_Action.REMOVE) this.#jobs.delete(item.value.job.id);
          else this.#jobs.set(item.value.job.id, { action, item });
        }
      },
    };
  }

  /** Returns a function that sends the current jobs again, as a deposed leader would. The node stays with that one. */
  rememberJobs(): () => void {
    const host = this.#host;
    const changes = [...this.#jobs.values()];
    return () => {
      if (host.daemon?.process.isPaused !== false) return;
      this.#world.links.cut(host.id, [MANAGERS]);
      host.jobs.take({ ...AssignmentsMessage.create(), type: AssignmentsMessage_Type.COMPLETE, changes });
    };
  }

  update(agent: SimAgent): void {
    const { daemon, hasPower, id } = this.#host;
    const hostAnswers = hasPower && this.#world.links.reachesManagers(id);
    if (!hostAnswers || daemon?.process.isPaused !== false) {
      this.#awayMs = this.#world.scheduler.nowMs;
      agent.leave(Infinity, { hostAnswers });
    } else if (agent.isAway || daemon !== this.#daemon || (daemon.stopping === "host" && this.#stopping !== "host"))
      agent.leave(0);
    this.#daemon = daemon;
    this.#stopping = daemon?.stopping;
  }
}
