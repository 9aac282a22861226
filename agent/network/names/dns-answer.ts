// What is answered to a DNS query of a container: from the names of its networks, or not from here. Pure.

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

/** Where the header's flags say what is asked for; 0: a query. */
const OPCODE_SHIFT = 11;
const OPCODE_MASK = 15;
/** Seconds. A task's address may be another's soon, so nobody is to remember it. */
const TASK_TTL = 0;
const VIRTUAL_TTL = 5;
/** Answers to one question; more would not fit any packet worth sending. */
const ANSWERS_MAX = 200;
const PLAIN_UDP_BYTES = 512;
/** What a query may ask for at most: above this UDP is cut into fragments. */
const UDP_BYTES_MAX = 1_232;

export interface Names {
  find(name: string): NameRecord | undefined;
  /** The name of a bare address, with its network's name. */
  reverse(address: string): string | undefined;
}

/** The answer; undefined: the name is none of the networks'. `turn`: how often the question was asked, which says what comes first. */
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

/**
 * Each is first once a round, and each round begins one further on: who always asks several times before a call still meets all of them.
 */
function firstOf(count: number, turn: number): number {
  return count === 0 ? 0 : (turn + Math.floor(turn / count)) % count;
}

export function response(query: DecodedPacket, rcode: number, answers: Answer[] = []): Packet {
  const asked = (query.flags ?? 0) & RECURSION_DESIRED;
  const own = answers.length > 0 || rcode === RCODE.NO_ERROR ? AUTHORITATIVE_ANSWER : 0;
  const flags = asked | RECURSION_AVAILABLE | own | rcode;
  const questions = query.questions ?? [];
  return { type: "response", id: query.id ?? 0, flags, questions, answers };
}

/**
 * The bytes of an answer. Over UDP one that is too long for the asker has what fits and says that there is more: many ask again over TCP,
 * some take what they have.
 */
export function encoded(packet: Packet, over: { readonly query: DecodedPacket; readonly udp: boolean }): Buffer {
  const bytes = encode(packet);
  const room = roomOf(over.query);
  if (!over.udp || bytes.length <= room) return bytes;
  const answers = [...(packet.answers ?? [])];
  const cut = { ...packet, flags: (packet.flags ?? 0) | TRUNCATED_RESPONSE, answers };
  while (answers.length > 0 && encodingLength(cut) > room) answers.pop();
  return encode(cut);
}

/** Bytes that the asker takes over UDP. */
export function roomOf(query: DecodedPacket): number {
  for (const extra of query.additionals ?? [])
    if (extra.type === "OPT") return Math.min(UDP_BYTES_MAX, Math.max(PLAIN_UDP_BYTES, extra.udpPayloadSize));
  return PLAIN_UDP_BYTES;
}

/** "4.3.2.1.in-addr.arpa" -> "1.2.3.4"; the like for IPv6, shortened as the table writes it. Undefined: no reverse name. */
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
