// A fake worker agent that talks to the leader's real dispatcher. It registers, sends heartbeats, receives assignments,
// and advances and reports each task one state at a time. It is told where the leader is, and its task state outlives
// any manager.

import type { Dispatcher } from "../../manager/mechanisms/dispatcher/dispatcher.ts";
import { SwarmError } from "../../proto/base/errors.ts";
import type { Random } from "../../proto/base/random.ts";
import { because } from "../../proto/base/reason.ts";
import {
  AssignmentChange_Action,
  type AssignmentsMessage,
  AssignmentsMessage_Type,
  type SessionMessage,
} from "../../proto/gen/dispatcher.ts";
import { ContainerStatus, NodeDescription, type Task, TaskStatus, VolumeSupport } from "../../proto/gen/objects.ts";
import { Resources } from "../../proto/gen/specs.ts";
import { VERSION } from "../../proto/model/levels.ts";
import { TaskState, isTerminal, wantsToRun } from "../../proto/model/task/state.ts";
import type { CallContext } from "../../proto/rpc/caller.ts";
import { closedPortsText } from "../../proto/model/routes/closed-ports.ts";
import type { NodeJobs } from "./backups/node-jobs.ts";
import type { Running } from "./machine.ts";

const STEPS: readonly TaskState[] = [
  TaskState.ASSIGNED,
  TaskState.ACCEPTED,
  TaskState.PREPARING,
  TaskState.READY,
  TaskState.STARTING,
  TaskState.RUNNING,
];
/** Well below the dispatcher's three periods of five seconds. */
const BEAT_EVERY_MS = 2_500;
/** The retry delay after a rejected session. */
const AGAIN_MS = 1_500;

/** The real state of the workers, regardless of what the managers believe. */
export interface HostRecord {
  /** The task's real state, which its agent may not have reported yet. */
  stateOf(taskId: string): TaskState;
  step(nodeId: string, task: Task, state: TaskState): void;
  /** An agent removes the containers of tasks that it is no longer assigned. */
  keepOnly(nodeId: string, isAssigned: (taskId: string) => boolean): void;
}

/** A worker's session with the leader. */
export interface Connection {
  readonly manager: Running;
  readonly dispatcher: Dispatcher;
  readonly handlers: Dispatcher["handlers"];
  readonly sessionId: string;
  readonly context: CallContext;
}

/** A model of one more part of a worker. A SwarmError from `follow` or `report` ends the session. */
export interface AgentHooks {
  readonly describe?: () => Partial<NodeDescription>;
  readonly session?: (message: SessionMessage) => void;
  readonly take?: (message: AssignmentsMessage) => void;
  /** While it returns true, tasks neither start nor stop. */
  readonly isBusy?: () => boolean;
  /** Called once per session, to read a stream. */
  readonly follow?: (connection: Connection) => Promise<void>;
  /** Called a few times per second during a session. */
  readonly report?: (connection: Connection) => Promise<void>;
}

export interface AgentOptions {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly random: Random;
  readonly nowMs: () => number;
  readonly leader: () => Running | undefined;
  /** The probability that a task does not advance when it could. */
  readonly slowness: number;
  readonly preparesAtOnce?: boolean | undefined;
  /** Whether tasks may currently fail at random. */
  readonly mayFail: () => boolean;
  /** Notified of each state change as it happens, before any manager knows of it. */
  readonly hosts: HostRecord | undefined;
  readonly hooks?: readonly AgentHooks[];
  readonly volumeJobs?: NodeJobs | undefined;
}

interface Session {
  readonly manager: Running;
  readonly dispatcher: Dispatcher;
  readonly abort: AbortController;
  id: string;
  isOver: boolean;
  isReporting: boolean;
  beatMs: number;
}

export function describe(nodeId: string): NodeDescription {
  return {
    ...NodeDescription.create(),
    hostname: nodeId,
    engineVersion: VERSION,
    resources: Resources.create({ nanoCpus: 8e9, memoryBytes: 8e9 }),
  };
}

export class SimAgent {
  readonly #options: AgentOptions;
  #assigned = new Map<string, Task>();
  /** The local state of each task. */
  readonly #states = new Map<string, TaskState>();
  #session: Session | undefined;
  #notBeforeMs = 0;
  /** The agent is silent until this time. */
  #awayUntilMs = 0;
  #hostAnswers = false;
  #isDiskFull = false;

  constructor(options: AgentOptions) {
    this.#options = options;
  }

  /** Simulates a hung host, a lost link or a dead daemon. A long outage gets the node marked down. */
  leave(
    ms: number,
    {
      endsSession = false,
      hostAnswers = false,
    }: { readonly endsSession?: boolean; readonly hostAnswers?: boolean } = {},
  ): void {
    this.#hostAnswers = hostAnswers;
    this.#awayUntilMs = this.#options.nowMs() + ms;
    // Volume jobs continue meanwhile, and must not learn that they were cancelled.
    if ((endsSession || this.#options.volumeJobs !== undefined) && this.#session !== undefined)
      this.#session.isOver = true;
  }

  /** The jobs start again with the next session. */
  killJobs(): void {
    this.#options.volumeJobs?.kill();
  }

  comeBack(): void {
    this.#awayUntilMs = 0;
  }

  /** A node with a full disk rejects new tasks. Like a real agent, it registers again to report the change. */
  setDiskFull(isFull: boolean): void {
    if (isFull !== this.#isDiskFull && this.#session !== undefined) this.#session.isOver = true;
    this.#isDiskFull = isFull;
  }

  get nodeId(): string {
    return this.#options.nodeId;
  }

  get isAway(): boolean {
    return this.#options.nowMs() < this.#awayUntilMs;
  }

  get isSilent(): boolean {
    return this.isAway && !this.#hostAnswers;
  }

  /** Called periodically. */
  tick(): void {
    const { leader, nowMs, volumeJobs } = this.#options;
    volumeJobs?.tick({ isAway: this.isAway });
    if (this.isAway) return;
    const manager = leader();
    const session = this.#session;
    if (
      session !== undefined &&
      (session.isOver || session.manager !== manager || manager.leading?.dispatcher !== session.dispatcher)
    ) {
      session.abort.abort(new SwarmError("Cancelled", "the agent looks for another manager"));
      this.#session = undefined;
      this.#notBeforeMs = nowMs() + (session.isOver ? AGAIN_MS : 0);
    }
    if (this.#session !== undefined) this.#work(this.#session);
    else if (manager?.leading !== undefined && nowMs() >= this.#notBeforeMs)
      this.#open(manager, manager.leading.dispatcher);
  }

  #open(manager: Running, dispatcher: Dispatcher): void {
    const { hooks = [], nodeId, nowMs, volumeJobs } = this.#options;
    const volumeSupport = volumeJobs && VolumeSupport.create({ btrfs: true, restic: true, rsync: true });
    const session: Session = {
      manager,
      dispatcher,
      abort: new AbortController(),
      id: "",
      isOver: false,
      isReporting: false,
      beatMs: nowMs(),
    };
    this.#session = session;
    this.#ask(session, async () => {
      const request = {
        sessionId: "",
        description: { ...describe(nodeId), volumeSupport, diskNearlyFull: this.#isDiskFull },
      };
      for (const hook of hooks) Object.assign(request.description, hook.describe?.());
      for await (const message of dispatcher.handlers.session(request, this.#context(session))) {
        for (const hook of hooks) hook.session?.(message);
        if (session.id !== "") continue;
        session.id = message.sessionId;
        this.#call(session, "follow");
        this.#ask(session, () => this.#follow(session));
      }
    });
  }

  async #follow(session: Session): Promise<void> {
    const request = { sessionId: session.id };
    for await (const message of session.dispatcher.handlers.assignments(request, this.#context(session))) {
      this.#take(message);
      if (session !== this.#session || session.isOver) continue;
      this.#options.volumeJobs?.take(message);
      for (const hook of this.#options.hooks ?? []) hook.take?.(message);
    }
  }

  #take({ type, changes }: AssignmentsMessage): void {
    if (type === AssignmentsMessage_Type.COMPLETE) {
      this.#assigned = new Map();
      // A restored manager lacks states that were reported before, so they are reported again.
      if (this.#options.hosts !== undefined) this.#states.clear();
    }
    for (const { action, item } of changes) {
      if (item?.$case !== "task") continue;
      const task = item.value;
      if (action === AssignmentChange_Action.REMOVE) this.#assigned.delete(task.id);
      else this.#assigned.set(task.id, task);
    }
  }

  #work(session: Session): void {
    if (session.id === "" || session.isReporting) return;
    const { nowMs, volumeJobs } = this.#options;
    const { handlers } = session.dispatcher;
    if (nowMs() - session.beatMs > BEAT_EVERY_MS) {
      session.beatMs = nowMs();
      this.#ask(session, async () => {
        await handlers.heartbeat({ sessionId: session.id }, this.#context(session));
      });
    }
    if (volumeJobs !== undefined)
      this.#ask(session, () => volumeJobs.report(session.dispatcher, session.id, this.#context(session)));
    this.#call(session, "report");
    if (this.#options.hooks?.some(({ isBusy }) => isBusy?.()) === true) return;
    const steps = [...this.#assigned.values()].flatMap((task) => {
      const state = this.#next(task);
      const starts = state === TaskState.STARTING && this.#options.hosts?.stateOf(task.id) !== state;
      if (starts && volumeJobs?.copies.mount(task) === false) return [{ task, state: TaskState.FAILED }];
      return state === undefined ? [] : [{ task, state }];
    });
    const { hosts, nodeId } = this.#options;
    for (const { task, state } of steps) hosts?.step(nodeId, task, state);
    hosts?.keepOnly(nodeId, (id) => this.#assigned.has(id));
    if (steps.length === 0) return;
    session.isReporting = true;
    const atMs = session.manager.process.clock.now();
    const updates = steps.map(({ task, state }) => ({
      taskId: task.id,
      status: {
        ...TaskStatus.create(),
        ...task.status,
        state,
        atMs,
        message: "",
        ...portStatus(task, state),
        ...volumeStatus(task, state),
      },
    }));
    this.#ask(session, async () => {
      await handlers.updateTaskStatus({ sessionId: session.id, updates }, this.#context(session));
      for (const { task, state } of steps) this.#states.set(task.id, state);
      session.isReporting = false;
    });
  }

  /** The prefix of the image name determines the task's behaviour: see users.ts. */
  #next({ id, desiredState, status, spec }: Task): TaskState | undefined {
    const { hosts, random, mayFail, slowness } = this.#options;
    const state = Math.max(this.#states.get(id) ?? TaskState.NEW, status?.state ?? TaskState.NEW) as TaskState;
    if (isTerminal(state) || state < TaskState.ASSIGNED) return undefined;
    const real = hosts?.stateOf(id) ?? state;
    if (real > state) return real;
    if (mayFail() && random.float() < slowness) return undefined;
    if (!wantsToRun(desiredState)) return TaskState.SHUTDOWN;
    const [kind] = spec?.container?.image.split(":") ?? [];
    if (state === TaskState.RUNNING) {
      if (mayFail() && random.float() < 0.02) return TaskState.FAILED;
      if (kind === "job") return random.float() < 0.3 ? TaskState.COMPLETE : undefined;
      return kind === "crash" && random.float() < 0.3 ? TaskState.FAILED : undefined;
    }
    if (state < TaskState.READY && kind === "good" && this.#options.preparesAtOnce === true) return TaskState.READY;
    if (state === TaskState.READY && desiredState === TaskState.READY) return undefined;
    if (state === TaskState.PREPARING && (kind === "bad" || this.#isDiskFull)) return TaskState.REJECTED;
    if (state === TaskState.PREPARING && kind === "stuck") return undefined;
    if (state === TaskState.STARTING && kind === "unhealthy") return undefined;
    return STEPS[STEPS.indexOf(state) + 1];
  }

  #call(session: Session, name: "follow" | "report"): void {
    const { dispatcher, id: sessionId, manager } = session;
    const connection = {
      manager,
      dispatcher,
      handlers: dispatcher.handlers,
      sessionId,
      context: this.#context(session),
    };
    for (const hook of this.#options.hooks ?? [])
      if (hook[name] !== undefined) this.#ask(session, async () => hook[name]?.(connection));
  }

  /** Calls the manager. A rejection ends the session. */
  #ask(session: Session, action: () => Promise<void>): void {
    void session.manager.process.ask(action).catch((error: unknown) => {
      if (!(error instanceof SwarmError)) throw error;
      session.isOver = true;
    });
  }

  #context({ abort }: Session): CallContext {
    const { nodeId, clusterId } = this.#options;
    const caller = { kind: "node", nodeId, role: "worker", clusterId, addr: `${nodeId}:1234` } as const;
    return { signal: abort.signal, caller };
  }
}

/** The image "volume" has a VOLUME, which is anonymous unless the task mounts something. */
function volumeStatus({ spec }: Task, state: TaskState): Partial<TaskStatus> {
  const { image = "", mounts = [] } = spec?.container ?? {};
  if (!image.startsWith("volume:") || mounts.length > 0 || state < TaskState.STARTING) return {};
  return { container: ContainerStatus.create({ anonymousVolumes: { paths: ["/data"] } }) };
}

/** A routed task does not listen while it is starting. */
function portStatus({ routeTargets }: Task, state: TaskState): Partial<TaskStatus> {
  const port = routeTargets?.targets[0]?.port;
  if (port === undefined || state !== TaskState.STARTING) return { error: "", closedPorts: undefined, why: undefined };
  const closedPorts = { ports: [port], listeners: [] };
  return {
    error: closedPortsText(closedPorts),
    closedPorts,
    why: because("closed-ports"),
    container: ContainerStatus.create(),
  };
}
