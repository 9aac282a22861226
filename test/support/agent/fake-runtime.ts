// A fake runtime, image store and network for container controllers, backed by maps that outlive the controllers.
// Attachments and reservations are exposed so that tests can detect leaks.

import { logsInContainerDir } from "./container-logs.ts";
import type { Capsule } from "../../../proto/gen/streams.ts";
import { PassThrough } from "node:stream";
import { PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import type { ImageHealthcheck } from "../../../agent/container/health/config.ts";
import type { Reservation } from "../../../agent/network/request.ts";
import type { TaskDeps } from "../../../agent/task/deps.ts";
import type {
  Adopted,
  Container,
  ContainerOptions,
  ContainerRuntime,
  ExecSession,
  ExitRecord,
} from "../../../native/index.ts";
import { usageV1 } from "../../../native/cgroup/usage.ts";
import { abortable } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import type { ClosedPorts } from "../../../proto/gen/route-specs.ts";

interface Process {
  state: "created" | "running" | "exited" | "lost";
  readonly options: ContainerOptions;
  readonly ended: PromiseWithResolvers<undefined>;
  readonly signals: number[];
  exit: ExitRecord | undefined;
  /** The signals that make the process exit. */
  dies: readonly number[];
}

export type FakeCall =
  | "resolve"
  | "reserve"
  | "compose"
  | "create"
  | "attach"
  | "start"
  | "withdraw"
  | "remove"
  | "detach";

/** The state shared by the controllers of one node. */
export class FakeTaskHost {
  checkPorts: (ports: readonly number[]) => Promise<ClosedPorts | undefined> = () =>
    Promise.resolve({ ports: [], listeners: [] });
  /** Applies to every container. */
  isPaused = false;
  isFenced = false;
  pauseCount = 0;
  readonly processes: Map<string, Process> = new Map();
  /** Container ids with an address. */
  readonly reserved: Set<string> = new Set();
  /** Container ids with volumes. */
  readonly holding: Set<string> = new Set();
  /** Container ids attached to a network. */
  readonly wired: Set<string> = new Set();
  readonly calls: FakeCall[] = [];
  /** The next call of each kind fails with the given error. */
  readonly failures: Map<FakeCall, SwarmError> = new Map();
  /** Pulls in progress, by image name. */
  readonly coming: Map<string, Promise<void>> = new Map();
  /** The health check that images declare. */
  healthcheck: ImageHealthcheck | undefined;
  /**
   * Returns a health check's exit code, possibly never. If unset, each exec is a session that exits when its input
   * ends.
   */
  check: (() => number | Promise<number>) | undefined;
  readonly #clock: Clock;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  deps(dir: string): TaskDeps {
    return {
      dir,
      runDir: "/run/fake",
      logs: logsInContainerDir,
      cgroupParent: "/fake",
      portProbe: () => ({ check: (ports) => this.checkPorts(ports) }),
      capsules: { put: () => Promise.resolve(), read: nothing },
      hostname: "w1",
      node: { hostname: "w1", platform: { architecture: "amd64", os: "linux" } },
      clock: this.#clock,
      logger: silentLogger,
      runtime: this.#runtime,
      images: {
        provide: async ({ image: ref }, _say, signal) => {
          await this.#play("resolve");
          await abortable(this.coming.get(ref) ?? Promise.resolve(), signal);
          if (ref === "web:9") throw new SwarmError("NotFound", "No such image: web:9");
          return {
            id: `sha256:${ref}`,
            config: { config: { StopSignal: "SIGQUIT", Healthcheck: this.healthcheck } },
            layers: ["/layers/1"],
          };
        },
      },
      compose: async ({ hostname }) => {
        await this.#play("compose");
        return {
          ociVersion: "1.0.2",
          hostname,
          root: { path: "/" },
          process: { args: ["sh"], env: [], cwd: "/", user: { uid: 0, gid: 0 } },
          mounts: [],
          linux: { namespaces: [], cgroupsPath: "/fake" },
        };
      },
      volumes: {
        driverOf: () => undefined,
        optionsOf: () => undefined,
        hold: ({ containerId, uses }) => {
          this.holding.add(containerId);
          return Promise.resolve(uses.map(({ name }) => `/volumes/${name}`));
        },
        release: (containerId) => {
          const state = this.processes.get(containerId)?.state;
          if (state === "created" || state === "running") throw new Error("volumes released under a live container");
          this.holding.delete(containerId);
          return Promise.resolve();
        },
        forget: () => Promise.resolve(),
        reconcile: () => Promise.resolve(),
      },
      network: {
        reserve: async ({ containerId, network }): Promise<Reservation> => {
          await this.#play("reserve");
          this.reserved.add(containerId);
          const ports = network.ports.filter((port) => port.publishMode === PortConfig_PublishMode.HOST);
          return { namespace: "own", addresses: ["10.0.0.2/24"], ports, hasNames: false };
        },
        attach: async ({ containerId }) => {
          await this.#play("attach");
          this.wired.add(containerId);
        },
        resume: () => Promise.resolve(),
        withdraw: () => this.#play("withdraw"),
        detach: async (containerId) => {
          await this.#play("detach");
          const state = this.processes.get(containerId)?.state;
          if (state === "created" || state === "running") throw new Error("detached under a live container");
          this.reserved.delete(containerId);
          this.wired.delete(containerId);
        },
        reconcile: (known) => {
          for (const id of this.reserved) if (!known.has(id)) this.reserved.delete(id);
          return Promise.resolve();
        },
      },
    };
  }

  /** Makes the container's process exit. */
  exit(id: string, code: number, signal = 0): void {
    const process = this.#get(id);
    const now = this.#clock.now();
    process.state = "exited";
    process.exit = { code, signal, oomKilled: false, startedAtMs: now, exitedAtMs: now };
    process.ended.resolve(undefined);
  }

  /** Makes the shim and container disappear without an exit record. */
  lose(id: string): void {
    const process = this.#get(id);
    process.state = "lost";
    process.ended.resolve(undefined);
  }

  process(id: string): Process {
    return this.#get(id);
  }

  readonly #runtime: ContainerRuntime = {
    create: async (options) => {
      await this.#play("create");
      if (this.processes.has(options.id)) throw new Error("made twice");
      const ended = Promise.withResolvers<undefined>();
      this.processes.set(options.id, { state: "created", options, ended, signals: [], exit: undefined, dies: [3, 15] });
      return this.#container(options.id);
    },
    adopt: ({ id }): Promise<Adopted> => {
      const process = this.processes.get(id);
      if (process?.state === "created") return Promise.resolve({ kind: "created", container: this.#container(id) });
      if (process?.state === "running") return Promise.resolve({ kind: "running", container: this.#container(id) });
      if (process?.exit !== undefined) return Promise.resolve({ kind: "exited", exit: process.exit });
      return Promise.resolve({ kind: "lost" });
    },
  };

  #container(id: string): Container {
    const process = this.#get(id);
    return {
      id,
      pid: 4_242,
      start: async () => {
        try {
          await this.#play("start");
        } catch (error) {
          this.processes.delete(id);
          throw error;
        }
        process.state = "running";
      },
      kill: (signal) => {
        process.signals.push(signal);
        if (process.state === "running" && (signal === 9 || process.dies.includes(signal)))
          this.exit(id, 128 + signal, signal);
        return Promise.resolve();
      },
      pause: () => Promise.resolve(),
      unpause: () => Promise.resolve(),
      wait: async (signal) => {
        await abortable(process.ended.promise, signal);
        if (process.exit === undefined) throw new SwarmError("Unavailable", "no shim");
        return process.exit;
      },
      exec: ({ args }) => Promise.resolve(this.check === undefined ? session(args) : checkSession(this.check())),
      attach: () => Promise.resolve(session(["live"])),
      isFenced: () => this.isFenced,
      isPaused: () => this.isPaused,
      pauseCount: () => this.pauseCount,
      thawControl: () => ({ file: "/dev/null", text: "" }),
      resize: () => undefined,
      update: () => undefined,
      usage: () => usageV1(new Map()),
      processes: () => [4_242],
      remove: async () => {
        await this.#play("remove");
        if (process.state !== "exited") this.processes.delete(id);
      },
      close: () => undefined,
    };
  }

  #get(id: string): Process {
    const process = this.processes.get(id);
    if (process === undefined) throw new Error(`no process of ${id}`);
    return process;
  }

  async #play(call: FakeCall): Promise<void> {
    this.calls.push(call);
    const failure = this.failures.get(call);
    this.failures.delete(call);
    await Promise.resolve();
    if (failure !== undefined) throw failure;
  }
}

/** A health check session that prints its exit code. */
function checkSession(code: number | Promise<number>): ExecSession {
  const plain = session([]);
  const stdout = new PassThrough();
  stdout.end(`code ${typeof code === "number" ? code : "late"}\nmore`);
  return { ...plain, stdout, wait: () => Promise.resolve(code) };
}

/** Echoes its arguments to stdout and its input to stderr, and exits with 7 when the input ends. */
function session(words: readonly string[]): ExecSession {
  const stdout = new PassThrough();
  const stderr = new PassThrough();
  const over = Promise.withResolvers<number>();
  stdout.end(words.join(" "));
  return {
    pid: 4_243,
    stdout,
    stderr,
    write: (data) => {
      stderr.write(data);
      return Promise.resolve();
    },
    endInput: () => {
      stderr.end();
      over.resolve(7);
    },
    resize: ({ columns, rows }) => void stderr.write(`${columns}x${rows} `),
    kill: () => undefined,
    wait: () => over.promise,
    close: () => over.resolve(255),
  };
}

async function* nothing(): AsyncGenerator<Capsule, void, undefined> {
  await Promise.resolve();
  yield* [];
}
