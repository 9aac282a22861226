// The protocol of one transfer: the source's Hello, the target's Offer and the source's Plan, each a line of JSON,
// followed by the output of `btrfs send`. The peer is untrusted, so every message is validated.

import type { Duplex, Writable } from "node:stream";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, invalid, unavailable } from "../../../proto/base/errors.ts";
import { isStringRecord } from "../../../proto/base/json.ts";
import type { Grant } from "../../../proto/model/volume/lease.ts";
import { CAPACITY_BYTES_MAX, sizedOptions } from "../../../proto/model/volume/sized.ts";
import { ANONYMOUS_LABEL } from "../../../proto/model/volume/volume.ts";
import { LIST_BYTES_MAX } from "../../../proto/rpc/sent-files.ts";
import type { Renewal } from "../lease/types.ts";
import { UUID } from "./subvolumes.ts";

type Texts = Readonly<Record<string, string>>;

export interface Hello {
  readonly labels: Texts;
  readonly options: Texts;
  readonly lineage: string;
  readonly usedBytes: number;
  /** Some node may have a replica. */
  readonly isReplicated: boolean;
}

export interface Offer {
  /** The size that the target's disk lets it grow to. */
  readonly largestBytes?: number;
  /** The snapshots that the target has. */
  readonly uuids: readonly string[];
  /** The one that it received last, or empty. */
  readonly newest: string;
  /** It lacks the list of files that the labels name. */
  readonly needsList?: boolean;
  readonly set?: SetRequest | undefined;
}

/** Asks for snapshots of the same instant. Each of the volumes has its own connection, with the same request. */
export interface SetRequest {
  readonly id: string;
  readonly volumes: readonly string[];
}

export interface Plan {
  /** If it is the offer's `newest`, nothing has changed and no stream follows. */
  readonly uuid: string;
  readonly isIncremental: boolean;
  /** From `packList`, if the offer needs it. */
  readonly list?: string | undefined;
}

export const OFFER_MAX = 32;
const MESSAGE_BYTES_MAX = 2 * 2 ** 20;
const PLAN_BYTES_MAX = MESSAGE_BYTES_MAX + LIST_BYTES_MAX;
/** Comparing two large snapshots can produce no output for a long time. */
const IDLE_MS_MAX = 600_000;
const NEWLINE = 10;

export class Wire {
  /** Gets the `largestBytes` of an offer. */
  onRoom: ((largestBytes: number) => void) | undefined;
  readonly #pipe: Duplex;
  readonly #input: AsyncIterator<Buffer, undefined>;
  readonly #clock: Clock;
  #rest: Buffer = Buffer.alloc(0);

  constructor(pipe: Duplex, clock: Clock) {
    this.#pipe = pipe;
    this.#input = pipe.iterator({ destroyOnReturn: false }) as AsyncIterator<Buffer, undefined>;
    this.#clock = clock;
    // Reads and writes report it.
    pipe.on("error", () => undefined);
  }

  send(message: Hello | Offer | Plan | Renewal | Partial<Grant>, signal: AbortSignal): Promise<void> {
    return this.write(Buffer.from(`${JSON.stringify(message)}\n`), signal);
  }

  write(bytes: Buffer, signal: AbortSignal): Promise<void> {
    return this.#wait(written(this.#pipe, bytes), signal);
  }

  /** Returns undefined at the end. */
  async read(signal: AbortSignal): Promise<Buffer | undefined> {
    const rest = this.#rest;
    if (rest.length === 0) return (await this.#wait(this.#input.next(), signal)).value;
    this.#rest = Buffer.alloc(0);
    return rest;
  }

  async hello(signal: AbortSignal): Promise<Hello> {
    const { isReplicated, labels, lineage, options, usedBytes } = await this.message(signal);
    if (!isStringRecord(labels) || !isStringRecord(options) || sizedOptions(options) === undefined) throw malformed();
    if (typeof lineage !== "string" || typeof usedBytes !== "number") throw malformed();
    if (usedBytes < 0 || usedBytes > CAPACITY_BYTES_MAX) throw malformed();
    // It would hide the copy from the cluster, and let a prune remove it.
    if (Object.hasOwn(labels, ANONYMOUS_LABEL)) throw malformed();
    return { labels, options, lineage, usedBytes, isReplicated: isReplicated === true };
  }

  async offer(signal: AbortSignal): Promise<Offer> {
    const { largestBytes, needsList, newest, set, uuids } = await this.message(signal);
    if (typeof largestBytes === "number") this.onRoom?.(largestBytes);
    if (!Array.isArray(uuids) || uuids.length > OFFER_MAX || !uuids.every(isUuid)) throw malformed();
    if (newest !== "" && !isUuid(newest)) throw malformed();
    if (set !== undefined && !isSetRequest(set)) throw malformed();
    return { uuids, newest, needsList: needsList === true, ...(set && { set }) };
  }

  async plan(signal: AbortSignal): Promise<Plan> {
    const { isIncremental, list, uuid } = await this.message(signal, PLAN_BYTES_MAX);
    if (!isUuid(uuid)) throw malformed();
    return { uuid, isIncremental: isIncremental === true, ...(typeof list === "string" && { list }) };
  }

  /** Reads the next line, which the caller must validate. */
  async message(signal: AbortSignal, bytesMax: number = MESSAGE_BYTES_MAX): Promise<Readonly<Record<string, unknown>>> {
    const pieces: Buffer[] = [];
    for (let bytes = 0; bytes <= bytesMax;) {
      const piece = await this.read(signal);
      if (piece === undefined) throw unavailable("the other node ended the transfer early");
      const end = piece.indexOf(NEWLINE);
      pieces.push(end < 0 ? piece : piece.subarray(0, end));
      bytes += piece.length;
      if (end < 0) continue;
      this.#rest = piece.subarray(end + 1);
      try {
        return { ...(JSON.parse(Buffer.concat(pieces).toString()) as object) };
      } catch {
        throw malformed();
      }
    }
    throw malformed();
  }

  #wait<T>(step: Promise<T>, parent: AbortSignal): Promise<T> {
    const deadline = { clock: this.#clock, ms: IDLE_MS_MAX, what: "waiting for the other node", parent };
    return withDeadline(deadline, (signal) => abortable(step, signal));
  }
}

/** Resolves once the stream has taken the bytes. */
export function written(stream: Writable, bytes: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    stream.write(bytes, (error) => (error === null || error === undefined ? resolve() : reject(error)));
  });
}

function isUuid(value: unknown): value is string {
  return typeof value === "string" && UUID.test(value);
}

function isSetRequest(value: unknown): value is SetRequest {
  const { id, volumes } = { ...(value as object) } as Readonly<Record<string, unknown>>;
  return typeof id === "string" && Array.isArray(volumes) && volumes.every((name) => typeof name === "string");
}

function malformed(): SwarmError {
  return invalid("the other node sent a malformed message about the volume");
}
