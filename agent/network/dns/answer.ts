// Answers a container's DNS query from the names on its networks, or leaves it to be forwarded. Pure.

import { isIPv4, isIPv6 } from "node:net";
import {
  AUTHORITATIVE_ANSWER,
  type Answer,
  type DecodedPacket,
  type Packet,
  RECURSION_AVAILABLE,
  RECURSION_DESIRED,
  TRUNCATED_RESPONSE,
  encode,
  encodingLength,
} from "dns-packet";
import { ipBytes, ipText } from "../../../proto/base/ip.ts";
import type { NameRecord } from "./network-names.ts";

export const RCODE = { NO_ERROR: 0, FORMAT: 1, SERVER_FAILURE: 2, NO_NAME: 3, NOT_IMPLEMENTED: 4, REFUSED: 5 } as const;

/** The position of the opcode in the header flags. Opcode 0 is a standard query. */
const OPCODE_SHIFT = 11;
const OPCODE_MASK = 15;
/** In seconds. A task's address may be reassigned soon, so it must not be cached. */
const TASK_TTL = 0;
const VIRTUAL_TTL = 5;
/** Records per response. More would not fit in a packet of reasonable size. */
const ANSWERS_MAX = 200;
const PLAIN_UDP_BYTES = 512;
/** The largest UDP payload that a query may request. Larger ones would be fragmented. */
const UDP_BYTES_MAX = 1_232;

export interface Names {
  find(name: string): NameRecord | undefined;
  /** Returns the name for an address, qualified with its network's name. */
  reverse(address: string): string | undefined;
}

/**
 * Returns undefined if the name is not on the container's networks. `turn` counts repeats of the question and rotates
 * the records.
 */
export function answer(query: DecodedPacket, names: Names, turn: number): Packet | undefined {
  const [question] = query.questions ?? [];
  if ((((query.flags ?? 0) >> OPCODE_SHIFT) & OPCODE_MASK) !== 0) return response(query, RCODE.NOT_IMPLEMENTED);
  if (question === undefined || query.questions?.length !== 1) return response(query, RCODE.FORMAT);
  if (question.class !== undefined && question.class !== "IN") return undefined;
  if (question.type === "PTR") {
    const name = names.reverse(addressOf(question.name) ?? "");
    if (name === undefined) return undefined;
    return response(query, RCODE.NO_ERROR, [{ type: "PTR", name: question.name, ttl: TASK_TTL, data: name }]);
  }
  const record = names.find(question.name);
  if (record === undefined) return undefined;
  const fits = question.type === "A" ? isIPv4 : question.type === "AAAA" ? isIPv6 : () => false;
  const addresses = record.addresses.filter(fits);
  const first = firstOf(addresses.length, turn);
  const rotated = [...addresses.slice(first), ...addresses.slice(0, first)].slice(0, ANSWERS_MAX);
  const ttl = record.lasting ? VIRTUAL_TTL : TASK_TTL;
  const type = question.type === "AAAA" ? "AAAA" : "A";
  return response(
    query,
    RCODE.NO_ERROR,
    rotated.map((data) => ({ type, name: question.name, ttl, data })),
  );
}

/** Appends tasks' addresses of the answer's family. */
export function withTasks(packet: Packet, addresses: readonly string[]): Packet {
  const [first] = packet.answers ?? [];
  if (first?.type !== "A" && first?.type !== "AAAA") return packet;
  const added = addresses.filter(first.type === "A" ? isIPv4 : isIPv6).map((data) => ({ ...first, data }));
  if (added.length === 0) return packet;
  const all = [...(packet.answers ?? []), ...added].slice(0, ANSWERS_MAX);
  return { ...packet, answers: all.map((each) => ({ ...each, ttl: TASK_TTL })) };
}

/**
 * Each record comes first once per round, and each round starts one further on. A client that always makes several
 * queries per connection therefore still reaches every address.
 */
function firstOf(count: number, turn: number): number {
  return count === 0 ? 0 : (turn + Math.floor(turn / count)) % count;
}

export function response(query: DecodedPacket, rcode: number, answers: Answer[] = []): Packet {
  const requested = (query.flags ?? 0) & RECURSION_DESIRED;
  const own = answers.length > 0 || rcode === RCODE.NO_ERROR ? AUTHORITATIVE_ANSWER : 0;
  const flags = requested | RECURSION_AVAILABLE | own | rcode;
  const questions = query.questions ?? [];
  return { type: "response", id: query.id ?? 0, flags, questions, answers };
}

/**
 * Encodes a response. One that exceeds the client's UDP size is cut to fit and marked as truncated. Many clients then
 * retry over TCP, and some use the records they got.
 */
export function encoded(packet: Packet, over: { readonly query: DecodedPacket; readonly udp: boolean }): Buffer {
  const bytes = encode(packet);
  const room = udpPayloadLimit(over.query);
  if (!over.udp || bytes.length <= room) return bytes;
  const answers = [...(packet.answers ?? [])];
  const cut = { ...packet, flags: (packet.flags ?? 0) | TRUNCATED_RESPONSE, answers };
  while (answers.length > 0 && encodingLength(cut) > room) answers.pop();
  return encode(cut);
}

/** Returns the client's maximum UDP payload size in bytes. */
export function udpPayloadLimit(query: DecodedPacket): number {
  for (const extra of query.additionals ?? [])
    if (extra.type === "OPT") return Math.min(UDP_BYTES_MAX, Math.max(PLAIN_UDP_BYTES, extra.udpPayloadSize));
  return PLAIN_UDP_BYTES;
}

/**
 * Converts "4.3.2.1.in-addr.arpa" to "1.2.3.4", and an ip6.arpa name to the shortest IPv6 form. Returns undefined for
 * other names.
 */
export function addressOf(name: string): string | undefined {
  const labels = name.toLowerCase().replace(/\.$/, "").split(".");
  if (labels.length === 6 && labels.slice(4).join(".") === "in-addr.arpa") {
    const text = labels.slice(0, 4).reverse().join(".");
    return isIPv4(text) ? text : undefined;
  }
  if (labels.length !== 34 || labels.slice(32).join(".") !== "ip6.arpa") return undefined;
  const digits = labels.slice(0, 32).reverse().join("");
  const full = digits.match(/.{4}/g)?.join(":") ?? "";
  return isIPv6(full) ? ipText(ipBytes(full)) : undefined;
}
