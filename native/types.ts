// The container runtime interface that the agent uses. At this level a container is a process in namespaces under its
// own shim, with no notion of services, tasks or images.

import type { ThawControl } from "./cgroup/types.ts";
import type { CgroupUsage, ControlReader } from "./cgroup/usage.ts";
import type { RuntimeSpec, SpecResources } from "./container/runtime-spec.ts";

export interface ContainerOptions {
  /** Must match [0-9a-f]{64} and be unique on the host. */
  readonly id: string;
  /**
   * The container's own directory, created by the caller. It holds the plan, logs, writable layer and exit.json.
   */
  readonly dir: string;
  /** The directory for the control socket. It must be short, because socket paths are limited to 107 bytes. */
  readonly runDir: string;
  /** The OCI runtime spec. The root is mounted at root.path, only in the container's mount namespace. */
  readonly spec: RuntimeSpec;
  /**
   * KEY=VALUE pairs that override the spec's environment. Unlike the spec, they are never written to a file, and their
   * values are redacted in the log.
   */
  readonly secretEnv?: readonly string[] | undefined;
  /** More KEY=VALUE pairs, whose values only an exec with `isRedacted` hides. They are not variables. */
  readonly privateValues?: readonly string[] | undefined;
  /** The container's name. A secret value that is part of it counts as common. */
  readonly title?: string | undefined;
  /** The read-only layer directories, topmost first. */
  readonly layers: readonly string[];
  readonly log: LogOptions;
  /**
   * If true, synced data in the root survives a power failure. Otherwise syncs there do nothing, which suits a root
   * that is not reused after a reboot.
   */
  readonly isDurable?: boolean;
}

export interface LogOptions {
  /** The current log file. Rotated files get the suffixes ".1", ".2" and so on, from newest to oldest. */
  readonly path: string;
  readonly maxBytes: number;
  readonly maxFiles: number;
  /** Selects Docker's JSON lines instead of the text format. Every line carries the attributes. */
  readonly json?: { readonly attrs: Readonly<Record<string, string>> } | undefined;
}

/** How a container exited. It is stored durably as `exit.json` in the container's directory. */
export interface ExitRecord {
  /** 128 + signal if a signal killed it. */
  readonly code: number;
  /** 0 if it exited normally. */
  readonly signal: number;
  readonly oomKilled: boolean;
  /** Unix time. */
  readonly startedAtMs: number;
  readonly exitedAtMs: number;
  /** The reason that it could not start, if any. */
  readonly failure?: string;
}

/** A created or running container. All methods fail with SwarmError. */
export interface Container {
  readonly id: string;
  /** The PID of its init process, in the agent's PID namespace. */
  readonly pid: number;
  /** Runs the program. If that fails, for example on an unknown command or user, it rejects and the container exits. */
  start(signal: AbortSignal): Promise<void>;
  /** Signals the init process. Succeeds if it has already exited. */
  kill(signalNumber: number, signal: AbortSignal): Promise<void>;
  pause(signal: AbortSignal): Promise<void>;
  unpause(signal: AbortSignal): Promise<void>;
  /** Reads the freezer state from the kernel, so it also reflects pauses by other processes. */
  isPaused(): boolean;
  /** Whether it is in a frozen fence, which `unpause` cannot undo. */
  isFenced(): boolean;
  /** The number of pauses that this object has begun. */
  pauseCount(): number;
  /** Lets another process unpause it. */
  thawControl(): ThawControl;
  /** Resolves when the container exits. Rejects with Unavailable if it is lost, with no shim and no exit record. */
  wait(signal: AbortSignal): Promise<ExitRecord>;
  exec(options: ExecOptions, signal: AbortSignal): Promise<ExecSession>;
  /** Streams output from now on, and accepts stdin if the spec enabled it. */
  attach(options: AttachOptions, signal: AbortSignal): Promise<Session>;
  /** Resizes the init process's terminal, if any. It can be called before `start`. */
  resize(size: { readonly columns: number; readonly rows: number }): void;
  /** Sets the limits in `resources` and leaves the others unchanged. */
  update(resources: SpecResources): void;
  usage(read?: ControlReader): CgroupUsage;
  /** Returns the PIDs of all its processes, in the agent's PID namespace. */
  processes(): readonly number[];
  /**
   * Kills any remaining processes, stops the shim, and removes the cgroup and socket. The caller removes the directory.
   * Idempotent.
   */
  remove(signal: AbortSignal): Promise<void>;
  /** Closes the connection and leaves the container running. */
  close(): void;
}

export interface ExecOptions {
  readonly args: readonly string[];
  /** KEY=VALUE pairs, added to the container's environment. */
  readonly env: readonly string[];
  /** If empty, the container's working directory is used. */
  readonly cwd: string;
  /** If empty, the container's user is used. */
  readonly user: string;
  readonly tty: boolean;
  readonly stdin: boolean;
  readonly size: { readonly columns: number; readonly rows: number } | undefined;
  /** Grants all capabilities. */
  readonly privileged?: boolean;
  /** Keep running after the session closes or the agent exits. Stdin is then closed and output is discarded. */
  readonly outlivesSession?: boolean;
  /** End the session when the command exits, even if one of its children keeps the output open. */
  readonly ignoresChildren?: boolean;
  /** Redact the values of the container's `secretEnv` and `privateValues` in the output. */
  readonly isRedacted?: boolean;
}

export interface AttachOptions {
  readonly stdin: boolean;
  /** Makes this reader apply backpressure to the container. It is disconnected after reading nothing for this long. */
  readonly stallTimeoutMs?: number;
}

export interface ExecSession extends Session {
  /** The command's PID, in the agent's PID namespace. */
  readonly pid: number;
}

/**
 * The streams of an exec or attach. Callers must read both. A slow reader blocks an exec's command, but blocks a
 * container only with `stallTimeoutMs`. Without it, an attach that falls more than 1 MiB behind is disconnected: its
 * streams end and wait() rejects with Unavailable.
 */
export interface Session {
  readonly stdout: NodeJS.ReadableStream;
  /** Empty with a tty. */
  readonly stderr: NodeJS.ReadableStream;
  /** Resolves when the shim has accepted the bytes. */
  write(data: Uint8Array): Promise<void>;
  endInput(): void;
  resize(size: { readonly columns: number; readonly rows: number }): void;
  /** Signals the exec's command, or the container for an attach. Does nothing if it has already exited. */
  kill(signalNumber: number): void;
  /** Returns the exit code of the exec, or of the container for an attach. */
  wait(): Promise<number>;
  /** Closes the session. An exec that is still running gets SIGHUP, as on a terminal hangup. */
  close(): void;
}

/** Creates and adopts containers. */
export interface ContainerRuntime {
  /**
   * Creates a container without running its program. Its namespaces exist, so the network can be set up. Reusing the
   * directory of a removed container keeps its writable layer and continues its log.
   */
  create(options: ContainerOptions, signal: AbortSignal): Promise<Container>;
  /** Reconnects to an existing container after an agent restart. */
  adopt(options: AdoptOptions, signal: AbortSignal): Promise<Adopted>;
}

export interface AdoptOptions {
  readonly id: string;
  readonly dir: string;
  readonly runDir: string;
  readonly cgroupParent: string;
}

export type Adopted =
  | { readonly kind: "created"; readonly container: Container }
  | { readonly kind: "running"; readonly container: Container }
  | { readonly kind: "exited"; readonly exit: ExitRecord }
  /** There is no shim and no exit record. */
  | { readonly kind: "lost" };
