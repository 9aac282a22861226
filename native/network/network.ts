// The client for the network Worker, which runs jobs in order. The Worker starts with the first job and lives as long
// as the daemon. Messages in both directions are serialized first, because `postMessage` would copy the whole pool that
// a small Buffer is a slice of.

import { stat } from "node:fs/promises";
import { deserialize, serialize } from "node:v8";
import { Worker } from "node:worker_threads";
import { assert } from "../../proto/base/assert.ts";
import { type ErrorCode, SwarmError } from "../../proto/base/errors.ts";
import type { NetlinkMessage, ReceivedMessage } from "./netlink-bytes.ts";
import type {
  ClientSocketRequest,
  HeldPort,
  OpenedSockets,
  ProbeSocket,
  ProbeSocketRequest,
  SocketsRequest,
} from "./sockets.ts";

export interface NetworkJob {
  readonly protocol: "route" | "nftables" | "generic" | "sockets";
  readonly messages: readonly NetlinkMessage[];
  /** Run in this process's network namespace. With neither `pid` nor `path`, the daemon's is used. */
  readonly pid?: number;
  /** Run in the network namespace pinned at this path. */
  readonly path?: string;
  /** Put the links that the messages create or change into the network namespace pinned at this path. */
  readonly into?: string;
}

/** Selects a namespace by a process in it or by its pinned path. With neither, it is the daemon's own. */
export interface NamespaceSelector {
  readonly pid?: number;
  readonly path?: string;
}

/** A namespace operation that does not use netlink. */
export type NamespaceAction =
  /** Creates a network namespace pinned at `path`, unless one exists. */
  | { readonly kind: "pin"; readonly path: string }
  /** Unpins the namespace if it exists. It is destroyed once no process uses it. */
  | { readonly kind: "unpin"; readonly path: string }
  /** Writes the sysctls that differ, in the namespace of `path` or `pid`. */
  | {
      readonly kind: "set";
      readonly path?: string;
      readonly pid?: number;
      readonly settings: readonly (readonly [name: string, value: string])[];
    };

export type NetworkRequest =
  | { readonly kind: "run"; readonly id: number; readonly jobs: readonly NetworkJob[] }
  | { readonly kind: "act"; readonly id: number; readonly act: NamespaceAction }
  | { readonly kind: "open"; readonly id: number; readonly pid: number; readonly socket: SocketsRequest }
  | { readonly kind: "openProbe"; readonly id: number; readonly path?: string; readonly socket: ProbeSocketRequest }
  | ({ readonly kind: "openCall"; readonly id: number; readonly socket: ClientSocketRequest } & NamespaceSelector)
  | { readonly kind: "openListener"; readonly id: number; readonly path: string; readonly port: number }
  | { readonly kind: "openQueue"; readonly id: number; readonly pid: number; readonly queue: number }
  | { readonly kind: "hold"; readonly id: number; readonly port: HeldPort }
  | { readonly kind: "stop" };

export type NetworkReply =
  | { readonly kind: "done"; readonly id: number; readonly results: readonly (readonly ReceivedMessage[])[] }
  | { readonly kind: "acted"; readonly id: number; readonly changed: readonly string[] }
  | { readonly kind: "opened"; readonly id: number; readonly sockets: OpenedSockets }
  | { readonly kind: "openedProbe"; readonly id: number; readonly socket: ProbeSocket }
  | { readonly kind: "held"; readonly id: number; readonly fd: number | undefined }
  | {
      readonly kind: "failed";
      readonly id: number;
      readonly code: ErrorCode;
      readonly message: string;
      readonly details: Readonly<Record<string, string>>;
    };

interface Waiting {
  readonly resolve: (answer: Exclude<NetworkReply, { readonly kind: "failed" }>) => void;
  readonly reject: (error: unknown) => void;
}

/** The limit on pending requests. Further ones are rejected. */
const WAITING_MAX = 10_000;

export class NetworkWorker {
  readonly #waiting: Map<number, Waiting> = new Map();
  #worker: Worker | undefined;
  #nextId = 1;

  /** Runs the jobs in order, stopping at the first error and throwing it. */
  async run(jobs: readonly NetworkJob[]): Promise<readonly (readonly ReceivedMessage[])[]> {
    const answer = await this.#request((id) => ({ kind: "run", id, jobs }));
    return answer.kind === "done" ? answer.results : [];
  }

  /** Returns the paths or sysctl names that changed. */
  async act(act: NamespaceAction): Promise<readonly string[]> {
    const answer = await this.#request((id) => ({ kind: "act", id, act }));
    return answer.kind === "acted" ? answer.changed : [];
  }

  /** Opens a UDP socket and a listening TCP socket in a process's network namespace. */
  async openSockets({ pid, ...socket }: SocketsRequest & { readonly pid: number }): Promise<OpenedSockets> {
    const answer = await this.#request((id) => ({ kind: "open", id, pid, socket }));
    assert(answer.kind === "opened", "the Worker's reply matches the request");
    return answer.sockets;
  }

  /** Opens a probe socket in the network namespace pinned at `path`, or else in the daemon's. */
  async openProbe({ path, ...socket }: ProbeSocketRequest & { readonly path?: string }): Promise<ProbeSocket> {
    const place = path === undefined ? {} : { path };
    const answer = await this.#request((id) => ({ kind: "openProbe", id, ...place, socket }));
    assert(answer.kind === "openedProbe", "the Worker's reply matches the request");
    return answer.socket;
  }

  /** Opens a client socket in a network namespace. The caller must close the file descriptor. */
  async openCall({ family, protocol, ...namespace }: ClientSocketRequest & NamespaceSelector): Promise<number> {
    const answer = await this.#request((id) => ({ kind: "openCall", id, ...namespace, socket: { family, protocol } }));
    assert(answer.kind === "held" && answer.fd !== undefined, "the Worker's reply matches the request");
    return answer.fd;
  }

  /** Listens on a TCP port in the network namespace pinned at `path`. The caller must close the file descriptor. */
  async openListener({ path, port }: { readonly path: string; readonly port: number }): Promise<number> {
    const answer = await this.#request((id) => ({ kind: "openListener", id, path, port }));
    assert(answer.kind === "held" && answer.fd !== undefined, "the Worker's reply matches the request");
    return answer.fd;
  }

  /**
   * Opens a netlink socket bound to a packet queue in a process's namespace. The caller must close the file descriptor.
   */
  async openQueue({ pid, queue }: { readonly pid: number; readonly queue: number }): Promise<number> {
    const answer = await this.#request((id) => ({ kind: "openQueue", id, pid, queue }));
    assert(answer.kind === "held" && answer.fd !== undefined, "the Worker's reply matches the request");
    return answer.fd;
  }

  /**
   * Binds a host port. The caller must close the file descriptor. Returns undefined if the kernel lacks the protocol.
   */
  async holdPort(port: HeldPort): Promise<number | undefined> {
    const answer = await this.#request((id) => ({ kind: "hold", id, port }));
    assert(answer.kind === "held", "the Worker's reply matches the request");
    return answer.fd;
  }

  async #request(request: (id: number) => NetworkRequest): Promise<Exclude<NetworkReply, { readonly kind: "failed" }>> {
    if (this.#waiting.size >= WAITING_MAX)
      throw new SwarmError("ResourceExhausted", `too many pending network operations (limit ${WAITING_MAX})`);
    // libuv's pool threads inherit the namespace of the pool's first user, which must be the main thread.
    if (this.#worker === undefined) await stat("/");
    const worker = (this.#worker ??= this.#start());
    const id = this.#nextId++;
    // A pending request must keep the process alive, because a starting daemon has nothing else that does.
    worker.ref();
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, { resolve, reject });
      worker.postMessage(serialize(request(id)));
    });
  }

  /** Stops the Worker after it has finished its pending jobs. */
  async stop(): Promise<void> {
    const worker = this.#worker;
    if (worker === undefined) return;
    this.#worker = undefined;
    worker.ref();
    const ended = new Promise<void>((resolve) => worker.once("exit", () => resolve()));
    worker.postMessage(serialize({ kind: "stop" } satisfies NetworkRequest));
    await ended;
  }

  #start(): Worker {
    const name = import.meta.url.endsWith(".ts") ? "./network-worker.ts" : "./network-worker.js";
    const worker = new Worker(new URL(name, import.meta.url), { name: "tsswarm-network" });
    worker.on("message", (bytes: Uint8Array) => {
      const answer = deserialize(bytes) as NetworkReply;
      const waiting = this.#waiting.get(answer.id);
      this.#waiting.delete(answer.id);
      if (this.#waiting.size === 0 && this.#worker === worker) worker.unref();
      if (answer.kind === "failed")
        waiting?.reject(new SwarmError(answer.code, answer.message, { details: answer.details }));
      else waiting?.resolve(answer);
    });
    worker.on("error", (error) => this.#fail(worker, error));
    worker.on("exit", () => this.#fail(worker, new Error("the network Worker exited")));
    return worker;
  }

  /** Ignores the failure of a Worker that has already been replaced. */
  #fail(worker: Worker, error: unknown): void {
    if (this.#worker !== undefined && this.#worker !== worker) return;
    this.#worker = undefined;
    for (const waiting of this.#waiting.values())
      waiting.reject(new SwarmError("Internal", "the network Worker failed", { cause: error }));
    this.#waiting.clear();
  }
}
