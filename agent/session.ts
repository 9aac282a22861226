// One session with one manager, like SwarmKit's agent session: registration, heartbeats, assignments and status
// reports. Any failure ends the session, and the agent starts another, possibly with a different manager. Tasks are
// unaffected.

import { abortable, aborted, withDeadline } from "../proto/base/abort.ts";
import type { Clock } from "../proto/base/clock.ts";
import { SwarmError, isSwarmError, unavailable } from "../proto/base/errors.ts";
import { Group } from "../proto/base/task-group.ts";
import type { ImageSourcesService } from "../proto/gen/blobs.ts";
import {
  AssignmentChange_Action,
  AssignmentsMessage_Type,
  type AssignmentsMessage,
  type DispatcherService,
  type HeartbeatResponse,
  type SessionMessage,
} from "../proto/gen/dispatcher.ts";
import type { ImageOpen, StreamFrame } from "../proto/gen/streams.ts";
import { NodeDescription } from "../proto/gen/objects.ts";
import type { RedisSetting } from "../proto/gen/redis.ts";
import {
  type NormalizedRegistryCredential,
  type NormalizedTask,
  normalizeRegistryCredential,
  normalizeTask,
} from "../proto/model/objects.ts";
import type { Client } from "../proto/rpc/methods.ts";
import { encryptionInUse } from "../proto/model/network/protection.ts";
import type { ClusterCredentials, CredentialChanges } from "./cluster-credentials.ts";
import { type NetworkLink, REPLY_TIMEOUT_MS, followNetworks } from "./session-networks.ts";
import type { ShutdownNotice } from "./shutdown-notice.ts";
import type { StatusReporter } from "./status-reporter.ts";
import { taskReport } from "./task-report.ts";
import type { Assignment, ServeVolumes, TaskSupervisor } from "./task-supervisor.ts";

const DESCRIBE_EVERY_MS = 20_000;
/** A disk can fill up in seconds, and the scheduler must know before it assigns more tasks. */
const DISK_EVERY_MS = 1_000;
/** Limits on the heartbeat period that a manager can request. */
const HEARTBEAT_MS_MIN = 100;
const HEARTBEAT_MS_MAX = 600_000;
/**
 * A heartbeat times out after two periods, but no sooner than this, so that a busy manager is not mistaken for a dead
 * one.
 */
const HEARTBEAT_TIMEOUT_MS_MIN = 2_000;

export interface SessionOptions {
  readonly client: Client<typeof DispatcherService>;
  /** The session to resume, or empty for a new one. */
  readonly sessionId: string;
  readonly registerTimeoutMs: number;
  /** Returns how much longer to wait for the registration after that timeout. */
  readonly registerExtensionMs?: (() => number) | undefined;
  readonly describe: () => Promise<NodeDescription>;
  /** Cheap enough to poll often. If absent, disk pressure is noticed with the rest of the description. */
  readonly isDiskNearlyFull?: (() => Promise<boolean>) | undefined;
  readonly memoryUsedPercent?: (() => number) | undefined;
  readonly worker: Pick<TaskSupervisor, "assign" | "tasks">;
  readonly reporter: StatusReporter;
  readonly shutdown: Pick<ShutdownNotice, "given" | "answered">;
  readonly clock: Clock;
  /** Called after each heartbeat with the response, whose period is within the limits. */
  readonly onHeartbeat: (response: HeartbeatResponse) => void;
  /** If absent, registry credentials are ignored. */
  readonly logins?: Pick<ClusterCredentials, "take"> | undefined;
  /** Receives the cluster's Redis setting, or undefined if there is none. */
  readonly onRedis?: ((setting: RedisSetting | undefined) => void) | undefined;
  /** If absent, this node does not watch networks. */
  readonly networks?: NetworkLink | undefined;
  /** If absent, this node does not share images with other nodes. */
  readonly images?: ImageLink | undefined;
  /** If absent, this node does not report volumes. */
  readonly volumes?: VolumeFollower | undefined;
  /** If absent, this node runs no volume jobs. */
  readonly volumeJobs?: VolumeJobFollower | undefined;
  readonly volumeLeases?: Pick<VolumeFollower, "run"> | undefined;
  readonly hostPaths?: Pick<VolumeFollower, "run"> | undefined;
  readonly reportHost?: ReportHost | undefined;
  /** Called for each session message, including the first. */
  readonly onMessage: (message: SessionMessage) => Promise<void>;
}

/** The local image reporter, and its client for the leader. */
export interface ImageLink {
  readonly client: Client<typeof ImageSourcesService>;
  readonly follower: ImageFollower;
}

export interface ImageFollower {
  /** Runs until the signal aborts. An error from the leader does not end the session. */
  run(client: Client<typeof ImageSourcesService>, signal: AbortSignal): Promise<void>;
  /** Receives an image that is being sent to this node. */
  receive(open: ImageOpen, signal: AbortSignal): AsyncIterable<StreamFrame>;
}

/** Reports the host until the signal aborts. A failed report does not end the session. */
export type ReportHost = (
  client: Pick<Client<typeof DispatcherService>, "reportHost">,
  sessionId: string,
  signal: AbortSignal,
) => Promise<void>;

export interface VolumeFollower {
  /** Reports this node's volumes until the signal aborts. A failed report does not end the session. */
  run(client: Client<typeof DispatcherService>, sessionId: string, signal: AbortSignal): Promise<void>;
  readonly serve: ServeVolumes;
}

export interface VolumeJobFollower {
  take(message: AssignmentsMessage): void;
  /** Reports the jobs' statuses until the signal aborts. A failed report does not end the session. */
  report(client: Client<typeof DispatcherService>, sessionId: string, signal: AbortSignal): Promise<void>;
}

/** The node's description changed, so it must register again with this session ID. */
export interface Redescribe {
  readonly sessionId: string;
}

/** This manager is not the leader, so the node must register with the leader. */
export interface Redirect {
  /** As host:port. */
  readonly leaderAddr: string;
  /** The address (host:port) of every manager. */
  readonly managers: readonly string[];
}

export type SessionEnd = ({ readonly kind: "redescribe" } & Redescribe) | ({ readonly kind: "redirect" } & Redirect);

/**
 * Resolves when the node's description changes or the manager redirects. Rejects if the session ends in any other way.
 */
export async function runSession(options: SessionOptions, signal: AbortSignal): Promise<SessionEnd> {
  const group = new Group(signal);
  try {
    const description = await describe(options);
    const follower = options.networks?.follower;
    const encryption = encryptionInUse(follower?.table) ?? follower?.protection?.encryption;
    const request = { description, sessionId: options.sessionId, reportsTasks: true, encryption };
    const messages = options.client.session(request, { signal: group.signal })[Symbol.asyncIterator]();
    const first = await untilRegistered(options, messages.next(), signal);
    if (first.done === true) throw streamEnded("session");
    const { leaderAddr, managers, sessionId, wantsTasks } = first.value;
    if (leaderAddr !== "") {
      await messages.return?.();
      return { kind: "redirect", leaderAddr, managers };
    }
    await options.onMessage(first.value);
    group.spawn(() => follow(options, messages, description));
    group.spawn((stop) => sendHeartbeats(options, sessionId, stop));
    group.spawn((stop) => takeAssignments(options, sessionId, stop));
    const { hostPaths, images, networks, reportHost, volumeJobs, volumeLeases, volumes } = options;
    if (reportHost !== undefined) group.spawn((stop) => reportHost(options.client, sessionId, stop));
    if (volumeJobs !== undefined) group.spawn((stop) => volumeJobs.report(options.client, sessionId, stop));
    if (volumeLeases !== undefined) group.spawn((stop) => volumeLeases.run(options.client, sessionId, stop));
    if (volumes !== undefined) group.spawn((stop) => volumes.run(options.client, sessionId, stop));
    if (hostPaths !== undefined) group.spawn((stop) => hostPaths.run(options.client, sessionId, stop));
    if (images !== undefined) group.spawn((stop) => images.follower.run(images.client, stop));
    if (networks !== undefined) group.spawn((stop) => followNetworks(networks, first.value, stop));
    group.spawn(async (stop) => {
      // Send the task report first, because the manager drops statuses of tasks that it does not know.
      if (wantsTasks === true)
        for (const page of taskReport(options.worker.tasks(), follower?.table, follower?.protection))
          await report(options, { sessionId, updates: [], report: page }, stop);
      await options.reporter.run((updates, until) => report(options, { sessionId, updates }, until), stop);
    });
    const periodically = (stop: AbortSignal): Promise<void> => options.clock.sleep(DESCRIBE_EVERY_MS, stop);
    const changed = networks?.follower.descriptionChanged;
    for (const wait of changed === undefined ? [periodically] : [periodically, changed.wait.bind(changed)])
      group.spawn((stop) => watchDescription(options, { description, group, wait }, stop));
    group.spawn((stop) => watchDisk(options, { description, group }, stop));
    // The network stream is set up by now, so tasks can be withdrawn.
    if (description.shuttingDown) options.shutdown.answered(first.value);
    else group.spawn((stop) => aborted(AbortSignal.any([stop, options.shutdown.given])).then(() => group.stop()));
    await group.join();
    signal.throwIfAborted();
    return { kind: "redescribe", sessionId };
  } finally {
    group.stop();
    await group.join();
  }
}

async function untilRegistered<T>(options: SessionOptions, reply: Promise<T>, parent: AbortSignal): Promise<T> {
  const waitAtMost = (ms: number, what: string): Promise<T> =>
    withDeadline({ clock: options.clock, ms, what, parent }, (deadline) => abortable(reply, deadline));
  try {
    return await waitAtMost(options.registerTimeoutMs, "registering with the manager");
  } catch (error) {
    const extensionMs = isSwarmError(error, "DeadlineExceeded") ? (options.registerExtensionMs?.() ?? 0) : 0;
    if (extensionMs <= 0) throw error;
    return waitAtMost(extensionMs, "waiting in the manager's queue to register");
  }
}

async function describe(options: SessionOptions): Promise<NodeDescription> {
  return { ...(await options.describe()), shuttingDown: options.shutdown.given.aborted };
}

async function follow(
  options: SessionOptions,
  messages: AsyncIterator<SessionMessage>,
  registered: NodeDescription,
): Promise<void> {
  for (let next = await messages.next(); next.done !== true; next = await messages.next()) {
    await options.onMessage(next.value);
    if (registered.shuttingDown) options.shutdown.answered(next.value);
  }
  throw streamEnded("session");
}

async function sendHeartbeats(options: SessionOptions, sessionId: string, signal: AbortSignal): Promise<void> {
  let timeoutMs = REPLY_TIMEOUT_MS;
  for (;;) {
    const paths = options.networks?.follower.pathReport?.();
    const request = { sessionId, paths, memoryUsedPercent: options.memoryUsedPercent?.() };
    const response = await options.client.heartbeat(request, { signal, timeoutMs });
    const paceMs = Math.min(HEARTBEAT_MS_MAX, Math.max(HEARTBEAT_MS_MIN, response.periodMs));
    timeoutMs = Math.min(REPLY_TIMEOUT_MS, Math.max(HEARTBEAT_TIMEOUT_MS_MIN, paceMs * 2));
    options.onHeartbeat({ ...response, periodMs: paceMs });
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
  /** The sequence that the last message resulted in. */
  let sequence: string | undefined;
  for await (const message of options.client.assignments({ sessionId }, { signal })) {
    const { logins, redis, tasks } = readAssignments(message, sequence);
    options.volumeJobs?.take(message);
    options.logins?.take(logins, tasks);
    if (redis !== "unchanged") options.onRedis?.(redis);
    if (tasks.complete) options.reporter.repeatMissing(tasks.updated);
    await options.worker.assign(tasks);
    sequence = message.resultsIn;
  }
  throw streamEnded("assignment stream");
}

interface Assignments {
  readonly tasks: Assignment;
  /** Registry credentials, some of which are for these tasks' images. */
  readonly logins: CredentialChanges;
  readonly redis: RedisSetting | undefined | "unchanged";
}

/** Checks the message's sequence and groups its changes by kind. Throws OutOfSequence if a message was missed. */
export function readAssignments(message: AssignmentsMessage, sequence: string | undefined): Assignments {
  const complete = message.type === AssignmentsMessage_Type.COMPLETE;
  if (!complete && message.appliesTo !== sequence) {
    throw new SwarmError(
      "OutOfSequence",
      `assignments apply to state "${message.appliesTo}", but this node has ${sequence === undefined ? "none" : `"${sequence}"`}`,
    );
  }
  const tasks = { complete, updated: [] as NormalizedTask[], removed: [] as string[] };
  const logins = { complete, updated: [] as NormalizedRegistryCredential[], removed: [] as string[] };
  let redis: Assignments["redis"] = complete ? undefined : "unchanged";
  for (const { action, item } of message.changes) {
    if (item === undefined || item.$case === "volumeJob" || item.$case === "stagedIds") continue;
    const isRemoved = action === AssignmentChange_Action.REMOVE;
    if (item.$case === "redisSetting") redis = isRemoved ? undefined : item.value;
    else if (isRemoved) (item.$case === "task" ? tasks : logins).removed.push(item.value.id);
    else if (item.$case === "task") tasks.updated.push(normalizeTask(item.value));
    else logins.updated.push(normalizeRegistryCredential(item.value));
  }
  return { tasks, logins, redis };
}

async function watchDescription(
  options: SessionOptions,
  registered: {
    readonly description: NodeDescription;
    readonly group: Group;
    /** Resolves when the description should be compared. */
    readonly wait: (signal: AbortSignal) => Promise<void>;
  },
  signal: AbortSignal,
): Promise<void> {
  const before = encoded(registered.description);
  for (;;) {
    await registered.wait(signal);
    if (encoded(await describe(options)) === before) continue;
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

function streamEnded(what: string): SwarmError {
  return unavailable(`the manager ended the ${what}`);
}
