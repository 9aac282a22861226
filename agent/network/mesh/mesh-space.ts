// The two network namespaces of the mesh as a place to send messages to: the node's own, and the ingress namespace pinned beside it.
// What is wanted to be there may be there already, and what is to go may be gone.

import { type NetworkWorker, nftables } from "../../../native/index.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Message } from "../rule-parts.ts";

type Answer = Awaited<ReturnType<NetworkWorker["run"]>>[number];
type Settings = readonly (readonly [name: string, value: string])[];

/** A namespace: the node's, the ingress namespace, that of a process, or one that is pinned. */
export type Where = "host" | "ingress" | { readonly pid: number } | { readonly path: string };

/** Messages of one request, so that an answer of the kernel for each has room. */
const MESSAGES_MAX = 1_000;
const THERE = new Set(["EEXIST"]);
const GONE = new Set(["ENOENT", "ESRCH", "ENODEV", "EADDRNOTAVAIL"]);

export interface MeshSpaceOptions {
  readonly worker: NetworkWorker;
  /** Where the ingress namespace is pinned. */
  readonly path: string;
}

export class MeshSpace {
  readonly #worker: NetworkWorker;
  readonly #path: string;

  constructor(options: MeshSpaceOptions) {
    this.#worker = options.worker;
    this.#path = options.path;
  }

  /** Whether it was made just now. */
  async open(): Promise<boolean> {
    return (await this.#worker.act({ kind: "pin", path: this.#path })).length > 0;
  }

  async close(): Promise<void> {
    await this.#worker.act({ kind: "unpin", path: this.#path });
  }

  /** The names of those that were other. */
  set(where: Where, settings: Settings): Promise<readonly string[]> {
    return this.#worker.act({ kind: "set", ...this.#place(where), settings });
  }

  /** Makes links in the node's namespace that come up in the ingress namespace. */
  async makeInside(message: Message): Promise<void> {
    await this.#worker.run([{ protocol: "route", into: this.#path, messages: [message] }]);
  }

  async route(where: Where, messages: readonly Message[]): Promise<void> {
    for (let at = 0; at < messages.length; at += MESSAGES_MAX) {
      const part = messages.slice(at, at + MESSAGES_MAX);
      await this.#worker.run([{ protocol: "route", ...this.#place(where), messages: part }]);
    }
  }

  /** Each for itself: what is there already is no error. */
  async ensure(where: Where, messages: readonly Message[]): Promise<void> {
    for (const message of messages) await allowing(THERE, this.route(where, [message]));
  }

  /** Each for itself: what is gone already is no error. */
  async drop(where: Where, messages: readonly Message[]): Promise<void> {
    for (const message of messages) await allowing(GONE, this.route(where, [message]));
  }

  /** All or nothing. */
  async nft(where: Where, messages: readonly Message[]): Promise<void> {
    if (messages.length === 0) return;
    await this.#worker.run([{ protocol: "nftables", ...this.#place(where), messages: nftables.batch(messages) }]);
  }

  async nftDrop(where: Where, messages: readonly Message[]): Promise<void> {
    await allowing(GONE, this.nft(where, messages));
  }

  async list(where: Where, dump: Message): Promise<Answer> {
    const [answer = []] = await this.#worker.run([{ protocol: "route", ...this.#place(where), messages: [dump] }]);
    return answer;
  }

  /** Empty where what is asked for is not there. */
  async nftList(where: Where, dump: Message): Promise<Answer> {
    const job = { protocol: "nftables", ...this.#place(where), messages: [dump] } as const;
    const [answer = []] = (await allowing(GONE, this.#worker.run([job]))) ?? [];
    return answer;
  }

  #place(where: Where): { readonly path?: string; readonly pid?: number } {
    if (where === "host") return {};
    return where === "ingress" ? { path: this.#path } : where;
  }
}

async function allowing<T>(errnos: ReadonlySet<string>, done: Promise<T>): Promise<T | undefined> {
  try {
    return await done;
  } catch (error) {
    if (isSwarmError(error) && errnos.has(error.details["errno"] ?? "")) return undefined;
    throw error;
  }
}
