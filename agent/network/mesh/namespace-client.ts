// Sends netlink messages to the host namespace, a pinned namespace or a container's namespace, with variants that
// tolerate existing or missing objects.

import { type NetworkWorker, nftables } from "../../../native/index.ts";
import { inBatches } from "../../../proto/base/arrays.ts";
import { unlessErrno } from "../../../proto/base/errors.ts";
import type { Message } from "../rule-helpers.ts";

type Answer = Awaited<ReturnType<NetworkWorker["run"]>>[number];
type Settings = readonly (readonly [name: string, value: string])[];

/** Selects a namespace: the host's, this client's pinned one ("ingress"), that of a process, or another pinned one. */
export type NamespaceRef = "host" | "ingress" | { readonly pid: number } | { readonly path: string };

/** Messages per request, so that all of the kernel's replies fit in the socket buffer. */
const MESSAGES_MAX = 1_000;
const THERE = new Set(["EEXIST"]);
const GONE = new Set(["ENOENT", "ESRCH", "ENODEV", "EADDRNOTAVAIL"]);

export interface NamespaceClientOptions {
  readonly worker: NetworkWorker;
  /** Where the ingress namespace is pinned. */
  readonly path: string;
}

export class NamespaceClient {
  readonly #worker: NetworkWorker;
  readonly #path: string;

  constructor(options: NamespaceClientOptions) {
    this.#worker = options.worker;
    this.#path = options.path;
  }

  /** Pins the namespace. Returns true if it had to be created. */
  async open(): Promise<boolean> {
    return (await this.#worker.act({ kind: "pin", path: this.#path })).length > 0;
  }

  async close(): Promise<void> {
    await this.#worker.act({ kind: "unpin", path: this.#path });
  }

  /** Writes sysctls and returns the names of those that changed. */
  set(where: NamespaceRef, settings: Settings): Promise<readonly string[]> {
    return this.#worker.act({ kind: "set", ...this.#locate(where), settings });
  }

  /**
   * Creates a link from the host namespace, or from the one pinned at `from`, and places it in this client's. The
   * namespace at `from` is created if necessary.
   */
  async makeInside(message: Message, from?: string): Promise<void> {
    if (from !== undefined) await this.#worker.act({ kind: "pin", path: from });
    const origin = from === undefined ? {} : { path: from };
    await this.#worker.run([{ protocol: "route", ...origin, into: this.#path, messages: [message] }]);
  }

  async route(where: NamespaceRef, messages: readonly Message[]): Promise<void> {
    for (const part of inBatches(messages, MESSAGES_MAX))
      await this.#worker.run([{ protocol: "route", ...this.#locate(where), messages: part }]);
  }

  /** Sends each message separately and ignores "already exists" errors. */
  async ensure(where: NamespaceRef, messages: readonly Message[]): Promise<void> {
    for (const message of messages) await allowing(THERE, this.route(where, [message]));
  }

  /** Sends each message separately and ignores "not found" errors. */
  async drop(where: NamespaceRef, messages: readonly Message[]): Promise<void> {
    for (const message of messages) await allowing(GONE, this.route(where, [message]));
  }

  /** Sends the messages as one transaction. */
  async nft(where: NamespaceRef, messages: readonly Message[]): Promise<void> {
    if (messages.length === 0) return;
    await this.#worker.run([{ protocol: "nftables", ...this.#locate(where), messages: nftables.batch(messages) }]);
  }

  async nftDrop(where: NamespaceRef, messages: readonly Message[]): Promise<void> {
    await allowing(GONE, this.nft(where, messages));
  }

  async list(where: NamespaceRef, dump: Message): Promise<Answer> {
    const [answer = []] = await this.#worker.run([{ protocol: "route", ...this.#locate(where), messages: [dump] }]);
    return answer;
  }

  /** Returns an empty list if the table, chain or set does not exist. */
  async nftList(where: NamespaceRef, dump: Message): Promise<Answer> {
    const job = { protocol: "nftables", ...this.#locate(where), messages: [dump] } as const;
    const [answer = []] = (await allowing(GONE, this.#worker.run([job]))) ?? [];
    return answer;
  }

  #locate(where: NamespaceRef): { readonly path?: string; readonly pid?: number } {
    if (where === "host") return {};
    return where === "ingress" ? { path: this.#path } : where;
  }
}

async function allowing<T>(errnos: ReadonlySet<string>, done: Promise<T>): Promise<T | undefined> {
  return done.catch(unlessErrno(...errnos));
}
