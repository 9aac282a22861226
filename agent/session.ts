// One session with one manager (SwarmKit's agent session): registers, beats, takes assignments, brings statuses. The first of
// these to fail ends the session, and the agent begins another, perhaps elsewhere. Tasks know nothing of it and go on.

import { abortable, withDeadline } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { SwarmError } from "../proto/base/errors.ts";
import { Group } from "../proto/base/group.ts";
import type { ImageSourcesService } from "../proto/gen/blobs.ts";
import {
  AssignmentChange_Action,
  AssignmentsMessage_Type,
  type AssignmentsMessage,
  type DispatcherService,
  type SessionMessage,
} from "../proto/gen/dispatcher.ts";
import type { NetworkTableMessage, NetworksService } from "../proto/gen/networks.ts";
import type { GuestLink } from "../proto/model/guest-link.ts";
import type { ImageOpen, ProbeOpen, StreamFrame } from "../proto/gen/streams.ts";
import { NodeDescription } from "../proto/gen/objects.ts";
import type { RedisSetting } from "../proto/gen/redis.ts";
import {
  type WholeRegistryCredential,
  type WholeTask,
  wholeRegistryCredential,
  wholeTask,
} from "../proto/model/objects.ts";
import type { Client } from "../proto/rpc/methods.ts";
import type { ClusterLogins, LoginChanges } from "./cluster-logins.ts";
import type { Reporter } from "./reporter.ts";
import { type KnownNetworks, taskReport } from "./task-report.ts";
import type { Assignment, ServeVolumes, Worker } from "./worker.ts";

const ANSWER_MS_MAX = 5_000;
/** The manager answers sooner: it waits at most 20 s for the other nodes. */
const WITHDRAW_MS_MAX = 25_000;
const DESCRIBE_EVERY_MS = 20_000;
/** A disk can fill in seconds, and the scheduler must hear of it before it sends more tasks. */
const DISK_EVERY_MS = 1_000;
/** A manager may not make its agents beat faster or slower than this. */
const BEAT_MS_MIN = 100;
const BEAT_MS_MAX = 600_000;
/** A beat that is not answered for two of its periods ends the session, but not sooner than this: a busy manager is not a lost one. */
const BEAT_ANSWER_MS_MIN = 2_000;

export interface SessionOptions {
  readonly client: Client<typeof DispatcherService>;
  /** Of a session to go on with; empty: a new one. */
  readonly sessionId: string;
  readonly describe: () => Promise<NodeDescription>;
  /** Cheap enough to ask often. Absent: it changes with the rest of the description. */
  readonly isDiskNearlyFull?: (() => Promise<boolean>) | undefined;
  readonly worker: Pick<Worker, "assign" | "tasks">;
  readonly reporter: Reporter;
  readonly clock: Clock;
  /** How far apart (ms) the manager wants the beats, at each beat. */
  readonly onPace: (periodMs: number) => void;
  /** Absent: this node takes no logins. */
  readonly logins?: Pick<ClusterLogins, "take"> | undefined;
  /** Gets the cluster's Redis, or that it has none. */
  readonly onRedis?: ((setting: RedisSetting | undefined) => void) | undefined;
  /** Absent: this node follows no networks. */
  readonly networks?: NetworkLink | undefined;
  /** Absent: this node and others give each other no images. */
  readonly images?: ImageLink | undefined;
  /** Absent: this node reports no volumes. */
  readonly volumes?: VolumeFollower | undefined;
  /** Each message of the session, the first included. */
  readonly onMessage: (message: SessionMessage) => Promise<void>;
}

/** Who follows the cluster's networks here, and where it hears of them. */
export interface NetworkLink {
  readonly client: Client<typeof NetworksService>;
  readonly follower: NetworkFollower;
}

/** Who knows of the images here, and the leader who is told. */
export interface ImageLink {
  readonly client: Client<typeof ImageSourcesService>;
  readonly follower: ImageFollower;
}

export interface ImageFollower {
  /** Until the signal aborts. What the leader refuses ends no session. */
  run(client: Client<typeof ImageSourcesService>, signal: AbortSignal): Promise<void>;
  /** Gets an image that somebody sends here. */
  receive(open: ImageOpen, signal: AbortSignal): AsyncIterable<StreamFrame>;
}

export interface VolumeFollower {
  /** Reports this node's volumes until the signal aborts. A failed report does not end the session. */
  run(client: Client<typeof DispatcherService>, sessionId: string, signal: AbortSignal): Promise<void>;
  readonly serve: ServeVolumes;
}

export interface NetworkFollower {
  /** What this node was last told; absent: nothing. */
  readonly table?: KnownNetworks;
  /** Settles when no node leads new connections to any task here; absent: none does. */
  withdrawAll?(signal: AbortSignal): Promise<void>;
  /** The answer: the sequence that this node has followed up to; undefined: nothing to confirm. */
  take(message: NetworkTableMessage, signal: AbortSignal): Promise<number | undefined>;
  /** How to have the leader lead a task's connections elsewhere; undefined: there is no session. */
  connect(
    uplink: ((taskId: string, signal: AbortSignal) => Promise<void>) | undefined,
    tellPorts?: () => Promise<void>,
    guests?: GuestLink,
  ): void;
  /** Published ports that programs of this node have, "22/tcp". Absent: not known. */
  programPorts?(): readonly string[];
  /** Serves this node's part in a run that tries the ways between nodes. Absent: it has none. */
  probe?(open: ProbeOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame>;
}

/** The machine is not as it was described: register again, under this id. */
export interface Redescribe {
  readonly sessionId: string;
}

/** This manager does not lead: register at the one that does. */
export interface Redirect {
  /** host:port */
  readonly leaderAddr: string;
  /** host:port of every manager. */
  readonly managers: readonly string[];
}

export type SessionEnd = ({ readonly kind: "redescribe" } & Redescribe) | ({ readonly kind: "redirect" } & Redirect);

/** Runs until the machine's description changed or the manager names another. Rejects when the session is over in any other way. */
export async function runSession(options: SessionOptions, signal: AbortSignal): Promise<SessionEnd> {
  const group = new Group(signal);
  try {
    const description = await options.describe();
    const request = { description, sessionId: options.sessionId, reportsTasks: true };
    const messages = options.client.session(request, { signal: group.signal })[Symbol.asyncIterator]();
    const first = await withDeadline(
      { clock: options.clock, ms: ANSWER_MS_MAX, what: "registering at the manager", parent: signal },
      (deadline) => abortable(messages.next(), deadline),
    );
    if (first.done === true) throw over("session");
    const { leaderAddr, managers, sessionId, wantsTasks } = first.value;
    if (leaderAddr !== "") {
      await messages.return?.();
      return { kind: "redirect", leaderAddr, managers };
    }
    await options.onMessage(first.value);
    options.reporter.repeatAll();
    group.spawn(() => follow(options, messages));
    group.spawn((stop) => beat(options, sessionId, stop));
    group.spawn((stop) => takeAssignments(options, sessionId, stop));
    const { images, networks, volumes } = options;
    if (volumes !== undefined) group.spawn((stop) => volumes.run(options.client, sessionId, stop));
    if (images !== undefined) group.spawn((stop) => images.follower.run(images.client, stop));
    if (networks !== undefined) group.spawn((stop) => followNetworks(networks, sessionId, stop));
    group.spawn(async (stop) => {
      // First, for the manager drops the statuses of tasks that it does not know.
      if (wantsTasks === true)
        for (const page of taskReport(options.worker.tasks(), networks?.follower.table))
          await report(options, { sessionId, updates: [], report: page }, stop);
      await options.reporter.run((updates, until) => report(options, { sessionId, updates }, until), stop);
    });
    group.spawn((stop) => watchDescription(options, { description, group }, stop));
    group.spawn((stop) => watchDisk(options, { description, group }, stop));
    await group.join();
    signal.throwIfAborted();
    return { kind: "redescribe", sessionId };
  } finally {
    group.stop();
    await group.join();
  }
}

async function follow(options: SessionOptions, messages: AsyncIterator<SessionMessage>): Promise<void> {
  for (let next = await messages.next(); next.done !== true; next = await messages.next()) {
    await options.onMessage(next.value);
  }
  throw over("session");
}

async function beat(options: SessionOptions, sessionId: string, signal: AbortSignal): Promise<void> {
  let timeoutMs = ANSWER_MS_MAX;
  for (;;) {
    const { periodMs } = await options.client.heartbeat({ sessionId }, { signal, timeoutMs });
    const paceMs = Math.min(BEAT_MS_MAX, Math.max(BEAT_MS_MIN, periodMs));
    timeoutMs = Math.min(ANSWER_MS_MAX, Math.max(BEAT_ANSWER_MS_MIN, paceMs * 2));
    options.onPace(paceMs);
    await options.clock.sleep(paceMs, signal);
  }
}

async function report(
  options: SessionOptions,
  request: Parameters<Client<typeof DispatcherService>["updateTaskStatus"]>[0],
  signal: AbortSignal,
): Promise<void> {
  await options.client.updateTaskStatus(request, { signal });
}

async function takeAssignments(options: SessionOptions, sessionId: string, signal: AbortSignal): Promise<void> {
  /** Of the state that the last message led to. */
  let sequence: string | undefined;
  for await (const message of options.client.assignments({ sessionId }, { signal })) {
    const { logins, redis, tasks } = readAssignments(message, sequence);
    options.logins?.take(logins);
    if (redis !== "as it was") options.onRedis?.(redis);
    await options.worker.assign(tasks);
    sequence = message.resultsIn;
  }
  throw over("stream of assignments");
}

async function followNetworks(
  { client, follower }: NetworkLink,
  sessionId: string,
  signal: AbortSignal,
): Promise<void> {
  const acknowledge = async (sequence: number): Promise<void> => {
    const programPorts = [...(follower.programPorts?.() ?? [])];
    await client.acknowledge({ sessionId, sequence, programPorts }, { signal, timeoutMs: ANSWER_MS_MAX });
  };
  const withdraw = async (taskId: string, until: AbortSignal): Promise<void> => {
    await client.withdraw({ sessionId, taskId }, { signal: until, timeoutMs: WITHDRAW_MS_MAX });
  };
  const bounded = (until: AbortSignal): { readonly signal: AbortSignal; readonly timeoutMs: number } => ({
    signal: until,
    timeoutMs: ANSWER_MS_MAX,
  });
  const guests: GuestLink = {
    find: async (ref, until) => (await client.findAttachable({ sessionId, ref }, bounded(until))).network,
    attach: async (asked, until) => (await client.attachContainer({ sessionId, ...asked }, bounded(until))).addresses,
    detach: async (id, until) => {
      await client.detachContainer({ sessionId, id }, bounded(until));
    },
  };
  // Nothing new is followed: what was confirmed stays so.
  follower.connect(withdraw, () => acknowledge(0), guests);
  try {
    for await (const message of client.table({ sessionId }, { signal })) {
      const sequence = await follower.take(message, signal);
      if (sequence === undefined) continue;
      await acknowledge(sequence);
    }
  } finally {
    follower.connect(undefined);
  }
  throw over("stream of networks");
}

interface Assignments {
  readonly tasks: Assignment;
  /** Some of them are for images of these tasks. */
  readonly logins: LoginChanges;
  readonly redis: RedisSetting | undefined | "as it was";
}

/** Checks the message against the sequence and sorts its changes. Throws "OutOfSequence" when one was missed. */
export function readAssignments(message: AssignmentsMessage, sequence: string | undefined): Assignments {
  const complete = message.type === AssignmentsMessage_Type.COMPLETE;
  if (!complete && message.appliesTo !== sequence) {
    throw new SwarmError(
      "OutOfSequence",
      `assignments apply to state "${message.appliesTo}", but this node has ${sequence === undefined ? "none" : `"${sequence}"`}`,
    );
  }
  const tasks = { complete, updated: [] as WholeTask[], removed: [] as string[] };
  const logins = { complete, updated: [] as WholeRegistryCredential[], removed: [] as string[] };
  let redis: Assignments["redis"] = complete ? undefined : "as it was";
  for (const { action, item } of message.changes) {
    if (item === undefined) continue;
    const isRemoved = action === AssignmentChange_Action.REMOVE;
    if (item.$case === "redisSetting") redis = isRemoved ? undefined : item.value;
    else if (isRemoved) (item.$case === "task" ? tasks : logins).removed.push(item.value.id);
    else if (item.$case === "task") tasks.updated.push(wholeTask(item.value));
    else logins.updated.push(wholeRegistryCredential(item.value));
  }
  return { tasks, logins, redis };
}

async function watchDescription(
  options: SessionOptions,
  registered: { readonly description: NodeDescription; readonly group: Group },
  signal: AbortSignal,
): Promise<void> {
  const before = encoded(registered.description);
  for (;;) {
    await options.clock.sleep(DESCRIBE_EVERY_MS, signal);
    if (encoded(await options.describe()) === before) continue;
    registered.group.stop();
    return;
  }
}

async function watchDisk(
  { clock, isDiskNearlyFull }: SessionOptions,
  registered: { readonly description: NodeDescription; readonly group: Group },
  signal: AbortSignal,
): Promise<void> {
  if (isDiskNearlyFull === undefined) return;
  do await clock.sleep(DISK_EVERY_MS, signal);
  while ((await isDiskNearlyFull()) === registered.description.diskNearlyFull);
  registered.group.stop();
}

function encoded(description: NodeDescription): string {
  return Buffer.from(NodeDescription.encode(description).finish()).toString("base64");
}

function over(what: string): SwarmError {
  return new SwarmError("Unavailable", `the manager ended the ${what}`);
}
