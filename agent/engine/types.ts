// The containers of one machine, whoever owns them, as the HTTP API sees them. It knows nothing of Docker's JSON.
// Every call rejects with a SwarmError in Docker's words: NotFound (404), InvalidArgument (400), AlreadyExists and FailedPrecondition (409).
// What changes a container takes no signal: once begun it goes through, whether or not who asked is still there.

import type { Container, ExecOptions, LogLineRecord, Session } from "../../native/index.ts";
import type { ContainerConfig, NetworkPlace, PublishedPort } from "../../proto/gen/containers.ts";
import type { Mount } from "../../proto/gen/specs.ts";
import type { HealthResult } from "../container/health-log.ts";
import type { ContainerImage } from "../container/parts.ts";
import type { Endpoint } from "../network/machine/types.ts";
import type { EventBus } from "./events.ts";

export interface Engine {
  readonly events: EventBus;
  /** Of an image that is here: NotFound "No such image: x" otherwise. */
  create(request: CreateRequest, signal: AbortSignal): Promise<EngineContainer>;
  /** By id, name (with or without the slash) or the beginning of an id. */
  find(ref: string): EngineContainer;
  /** Newest first, those of tasks too. */
  list(): readonly EngineContainer[];
  findExec(id: string): EngineExec;
}

/** What a build owns is removed when the daemon starts. */
export type Owner = "person" | "task" | "build";

export type WholeConfig = { readonly [Key in keyof ContainerConfig]-?: NonNullable<ContainerConfig[Key]> };

export interface CreateRequest {
  /** Empty: one is made up. */
  readonly name: string;
  /** As asked; the engine merges the image's configuration in. A command of one empty word takes the image's entrypoint away. */
  readonly config: ContainerConfig;
  /** "container[:ro|rw]" each. */
  readonly volumesFrom?: readonly string[];
  /** "person" when absent. */
  readonly owner?: Exclude<Owner, "task">;
}

export type TerminalSize = NonNullable<ExecOptions["size"]>;

export interface EngineContainer {
  readonly id: string;
  /** From memory. Of a container that does not run it is the same object until something changes. */
  view(): ContainerView;
  /** False: it ran already. `size`: of its terminal at first. */
  start(options?: { readonly size?: TerminalSize | undefined }): Promise<boolean>;
  /** False: it did not run. */
  stop(options: StopOptions): Promise<boolean>;
  restart(options: StopOptions): Promise<void>;
  /** With SIGKILL it settles when the container has ended. */
  kill(signalNumber: number): Promise<void>;
  pause(): Promise<void>;
  /** A pause that ends with the function it answers, or with this daemon; that function then rejects. */
  pauseBriefly(): Promise<() => Promise<void>>;
  unpause(): Promise<void>;
  rename(name: string): Promise<void>;
  /** Of what `change` answers, limits, options, restart and description count; limits take effect at once. */
  update(change: (config: WholeConfig) => WholeConfig): Promise<void>;
  remove(options: { readonly force: boolean; readonly volumes: boolean }): Promise<void>;
  /** Listens from the moment of the call, before anything is awaited. */
  wait(condition: WaitCondition, signal: AbortSignal): Promise<WaitResult>;
  /** To this run, or to the next where it does not run: nothing of that is missed. The streams end with the run. Close it. */
  attach(options: { readonly stdin: boolean }, signal: AbortSignal): Promise<Attachment>;
  resize(size: TerminalSize): Promise<void>;
  /** Throws at the call where no log is kept. Following ends with the run. */
  logs(options: LogsOptions, signal: AbortSignal): AsyncIterable<LogLineRecord>;
  createExec(config: ExecConfig): EngineExec;
  /** Running or not. `place.network` and `network` are ids. */
  connect(place: NetworkPlace): Promise<void>;
  disconnect(network: string): Promise<void>;
  /** Its files. Start and removal wait until `release`; it may end meanwhile. Any number may hold at once. */
  hold(signal: AbortSignal): Promise<HeldContainer>;
  /** While it runs, paused too. Holds nothing off. */
  running(): Container | undefined;
  /** Publishes an event of this container, with its name, image and labels: "commit", "export", "top". */
  publish(action: string, attributes?: Readonly<Record<string, string>>): void;
}

export interface StopOptions {
  /** Absent: the container's. */
  readonly signalNumber?: number | undefined;
  /** Until it is killed. Absent: the container's, else ten seconds. Negative: never. */
  readonly graceMs?: number | undefined;
}

export type WaitCondition = "not-running" | "next-exit" | "removed";

export interface WaitResult {
  readonly exitCode: number;
  /** Empty: none. */
  readonly error: string;
}

/** `endInput` closes the container's input only with `stdin_once` and without a terminal. */
export type Attachment = Pick<Session, "stdout" | "stderr" | "write" | "endInput" | "close">;

export interface LogsOptions {
  readonly follow: boolean;
  /** Undefined: all. */
  readonly tail: number | undefined;
  /** Unix time; 0: no bound. */
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly stdout: boolean;
  readonly stderr: boolean;
}

export interface ContainerView {
  readonly id: string;
  /** Without the slash. */
  readonly name: string;
  readonly owner: Owner;
  readonly createdAtMs: number;
  readonly imageId: string;
  /** How its image wants to be run, for what `config` has no place for: ExposedPorts, Volumes, Healthcheck. */
  readonly imageConfig: NonNullable<ContainerImage["config"]["config"]>;
  /** With the image's command (entrypoint), args, env, user, dir, labels and stop signal merged in, and a hostname. A task's has no description. */
  readonly config: WholeConfig;
  readonly state: ContainerState;
  /** Every network that it is on; with addresses while it runs. */
  readonly networks: readonly ContainerEndpoint[];
  /** As bound, while it runs. */
  readonly ports: readonly PublishedPort[];
  /** Those of the image and of other containers too; every volume has its name as source. */
  readonly mounts: readonly MountView[];
  readonly execIds: readonly string[];
  /** Has hosts, hostname and resolv.conf, once it was started. */
  readonly dir: string;
  /** Empty: none is kept. */
  readonly logPath: string;
}

export interface ContainerState {
  readonly status: "created" | "running" | "paused" | "restarting" | "removing" | "exited" | "dead";
  /** 0 unless it runs. */
  readonly pid: number;
  readonly exitCode: number;
  readonly oomKilled: boolean;
  readonly error: string;
  /** 0: never. */
  readonly startedAtMs: number;
  readonly finishedAtMs: number;
  readonly restarts: number;
  /** Undefined without a check, and before the first start. */
  readonly health: HealthView | undefined;
}

export interface HealthView {
  readonly status: "starting" | "healthy" | "unhealthy";
  readonly failingStreak: number;
  readonly log: readonly HealthResult[];
}

export interface ContainerEndpoint extends Omit<Endpoint, "networkName"> {
  /** Of the network. */
  readonly name: string;
  /** As asked. */
  readonly place: NetworkPlace;
}

export interface MountView {
  readonly mount: Mount;
  /** On this machine; empty for a tmpfs. */
  readonly path: string;
}

export interface HeldContainer {
  /** Has `upper` and `work` of the overlay. */
  readonly dir: string;
  /** With its layers, topmost first. */
  readonly image: ContainerImage;
  /** Volumes are mounted on the machine, and have their folder as source. */
  readonly mounts: readonly Mount[];
  readonly running: Container | undefined;
  /** Idempotent. */
  release(): Promise<void>;
}

export interface ExecConfig extends ExecOptions {
  /** Kept for who asks. */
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
   * Once. Read both streams or close it; the command runs on after `close`, which is how one is detached. One that cannot be run says so on
   * stdout and has exit code 126 or 127; where nobody reads that (`isDetached`), it rejects.
   */
  start(
    options: { readonly size?: TerminalSize | undefined; readonly isDetached?: boolean },
    signal: AbortSignal,
  ): Promise<Attachment>;
  resize(size: TerminalSize): void;
}
