// The engine's interface to all containers on one node, used by the HTTP API but independent of Docker's JSON. Calls
// reject with a SwarmError in Docker's wording: NotFound (404), InvalidArgument (400), AlreadyExists or
// FailedPrecondition (409). Calls that change a container take no signal, because they finish even if the client
// disconnects.

import type { Container, ExecOptions, LogLineRecord, Session, IdMap } from "../../native/index.ts";
import type { ContainerConfig, NetworkPlace, PublishedPort } from "../../proto/gen/containers.ts";
import type { Mount } from "../../proto/gen/specs.ts";
import type { HealthResult } from "../container/health/log.ts";
import type { ContainerImage } from "../container/deps.ts";
import type { Endpoint } from "../network/local/types.ts";
import type { EventBus } from "./events.ts";

export interface Engine {
  readonly events: EventBus;
  /** The image must be local. Otherwise it rejects with NotFound "No such image: x". */
  create(request: CreateRequest, signal: AbortSignal): Promise<EngineContainer>;
  /** Finds by ID, name (with or without the slash), link name ("app/store") or ID prefix. */
  find(ref: string): EngineContainer;
  /** Newest first, including task containers. */
  list(): readonly EngineContainer[];
  findExec(id: string): EngineExec;
}

/** "build" also covers restore tests. Such containers get no image volumes, and are removed at daemon start. */
export type Owner = "person" | "task" | "build";

export type NormalizedConfig = { readonly [Key in keyof ContainerConfig]-?: NonNullable<ContainerConfig[Key]> };

export interface CreateRequest {
  /** If empty, a name is generated. */
  readonly name: string;
  /** As requested. The engine merges in the image's configuration. A command of [""] clears the image's entrypoint. */
  readonly config: ContainerConfig;
  /** Entries of the form "container[:ro|rw]". */
  readonly volumesFrom?: readonly string[];
  /** Defaults to "person", a user's standalone container. */
  readonly owner?: Exclude<Owner, "task">;
  /** The managers chose this node, so they have decided which of the limits it must enforce. */
  readonly isPlaced?: boolean;
}

export type TerminalSize = NonNullable<ExecOptions["size"]>;

export interface EngineContainer {
  readonly id: string;
  /** Does no I/O. For a stopped container it returns the same object until something changes. */
  view(): ContainerView;
  /** Returns false if it was already running. `size` is the initial terminal size. */
  start(options?: { readonly size?: TerminalSize | undefined }): Promise<boolean>;
  /** Returns false if it was not running. */
  stop(options: StopOptions): Promise<boolean>;
  restart(options: StopOptions): Promise<void>;
  /** With SIGKILL, resolves when the container has exited. */
  kill(signalNumber: number): Promise<void>;
  pause(): Promise<void>;
  /** Pauses until the returned function is called or the daemon stops. In the second case, that function rejects. */
  pauseBriefly(): Promise<() => Promise<void>>;
  /** Lets another process pause it for an instant, without an event. Undefined if it is paused or not running. */
  lendFreezer(): Promise<LentFreezer | undefined>;
  unpause(): Promise<void>;
  rename(name: string): Promise<void>;
  /**
   * Applies the limits, options, restart policy and description that `change` returns. Limits take effect immediately.
   */
  update(change: (config: NormalizedConfig) => NormalizedConfig): Promise<void>;
  remove(options: { readonly force: boolean; readonly volumes: boolean }): Promise<void>;
  /** Starts listening synchronously, before anything is awaited. */
  wait(condition: WaitCondition, signal: AbortSignal): Promise<WaitResult>;
  /**
   * Attaches to the current run or, if stopped, to the whole of the next one. The streams end with the run. The caller
   * must close the attachment.
   */
  attach(options: { readonly stdin: boolean }, signal: AbortSignal): Promise<Attachment>;
  resize(size: TerminalSize): Promise<void>;
  /** Throws immediately if the container has no log. Following stops when the run ends. */
  logs(options: LogsOptions, signal: AbortSignal): AsyncIterable<LogLineRecord>;
  createExec(config: ExecConfig): EngineExec;
  /** Works on running and stopped containers. `place.network` and `network` are IDs. */
  connect(attachment: NetworkPlace): Promise<void>;
  disconnect(network: string): Promise<void>;
  /**
   * Holds the container's files. Start and removal wait for `release`, but the container can still exit. Holds can
   * overlap.
   */
  hold(signal: AbortSignal): Promise<HeldContainer>;
  /** The running or paused container. This does not prevent it from exiting or being removed. */
  running(): Container | undefined;
  /** Publishes an event, such as "commit", "export" or "top", with the container's name, image and labels. */
  publish(action: string, attributes?: Readonly<Record<string, string>>): void;
}

export interface StopOptions {
  /** Defaults to the container's stop signal. */
  readonly signalNumber?: number | undefined;
  /** The time until SIGKILL. Defaults to the container's setting, then to ten seconds. Negative means never. */
  readonly graceMs?: number | undefined;
}

export type WaitCondition = "not-running" | "next-exit" | "removed";

export interface WaitResult {
  readonly exitCode: number;
  /** Empty if there was no error. */
  readonly error: string;
}

/** `endInput` closes the container's stdin only with `stdin_once` and without a terminal. */
export type Attachment = Pick<Session, "stdout" | "stderr" | "write" | "endInput" | "close">;

export interface LogsOptions {
  readonly follow: boolean;
  /** Undefined means all lines. */
  readonly tail: number | undefined;
  /** Unix time, or 0 for no limit. */
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stdout: boolean;
  readonly stderr: boolean;
}

export interface LentFreezer {
  /** The cgroup's cgroup.freeze or freezer.state. */
  readonly file: string;
  readonly release: () => void;
}

export interface ContainerView {
  readonly id: string;
  /** Without the leading slash. */
  readonly name: string;
  readonly owner: Owner;
  readonly createdAtMs: number;
  readonly imageId: string;
  /** The image's run settings, for those that `config` lacks: ExposedPorts, Volumes and Healthcheck. */
  readonly imageConfig: NonNullable<ContainerImage["config"]["config"]>;
  /**
   * Includes a hostname and the image's entrypoint, args, env, user, dir, labels and stop signal. Task containers have
   * no description.
   */
  readonly config: NormalizedConfig;
  /** The range of its user namespace, if it has one. */
  readonly idMap?: IdMap | undefined;
  readonly state: ContainerState;
  /** All attached networks. Addresses are set only while it is running. */
  readonly networks: readonly ContainerEndpoint[];
  /** The bound ports, while it is running. */
  readonly ports: readonly PublishedPort[];
  /** Includes mounts from the image and from other containers. A volume's source is its name. */
  readonly mounts: readonly MountView[];
  readonly execIds: readonly string[];
  /** Contains hosts, hostname and resolv.conf after the first start. */
  readonly dir: string;
  /** Empty if there is no log. */
  readonly logPath: string;
}

export interface ContainerState {
  readonly status: "created" | "running" | "paused" | "restarting" | "removing" | "exited" | "dead";
  /** 0 unless it is running. */
  readonly pid: number;
  readonly exitCode: number;
  readonly oomKilled: boolean;
  readonly error: string;
  /** 0 if it never started. */
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  readonly restarts: number;
  /** Undefined if there is no health check, and before the first start. */
  readonly health: HealthView | undefined;
}

export interface HealthView {
  readonly status: "starting" | "healthy" | "unhealthy";
  readonly failingStreak: number;
  readonly log: readonly HealthResult[];
}

export interface ContainerEndpoint extends Omit<Endpoint, "networkName"> {
  /** The network's name. */
  readonly name: string;
  /** The attachment as requested. */
  readonly place: NetworkPlace;
}

export interface MountView {
  readonly mount: Mount;
  /** The host path. Empty for a tmpfs. */
  readonly path: string;
  /** The plugin that stores the volume. */
  readonly driver?: string | undefined;
}

export interface HeldContainer {
  /** Contains the overlay's `upper` and `work` directories. */
  readonly dir: string;
  /** Its layers are topmost first. */
  readonly image: ContainerImage;
  /** Volumes are mounted on the host, and their source is their directory. */
  readonly mounts: readonly Mount[];
  readonly running: Container | undefined;
  /** Idempotent. */
  release(): Promise<void>;
}

export interface ExecConfig extends ExecOptions {
  /** Stored only to be reported by inspect. */
  readonly stdout: boolean;
  readonly stderr: boolean;
  readonly privileged: boolean;
  readonly detachKeys: string;
}

export interface EngineExec {
  readonly id: string;
  readonly containerId: string;
  readonly config: ExecConfig;
  /** `exitCode` is set before the streams of `start` end. */
  view(): { readonly isRunning: boolean; readonly exitCode: number | undefined; readonly pid: number };
  /**
   * Can be called once. Read both streams or close the attachment. `close` detaches, and the command keeps running. If
   * the command cannot be run, the error goes to stdout and the exit code is 126 or 127, or with `isDetached` the call
   * rejects.
   */
  start(
    options: { readonly size?: TerminalSize | undefined; readonly isDetached?: boolean },
    signal: AbortSignal,
  ): Promise<Attachment>;
  resize(size: TerminalSize): void;
}
