// A connection between two keepers, which carries lines of JSON. The peer is untrusted, so every message is validated.

import type { Socket } from "node:net";
import { objectOrEmpty, tryParseJson } from "../../../../proto/base/json.ts";
import type { ShortGrant, ShortRenewal } from "./types.ts";

/** The standby's keeper sends this and the lease's ID as a line to the home's image port. No TLS record starts so. */
export const GREETING = "tsswarm-lease ";
/** In the keeper's directory. Its daemon connects here, and sends a `Handover` as the first line. */
export const KEEPER_SOCKET = "keeper.sock";
const BUFFERED_MAX = 16_384;
const PROBLEM_LENGTH_MAX = 1_000;

export type Message = Readonly<Record<string, unknown>>;

export interface Handover {
  readonly leaseId: string;
  /** A standby's connection for the keeper to take. Without one, the daemon relays the lease job's pipe. */
  readonly socket?: { readonly pid: number; readonly fd: number; readonly inode: number };
  /** Where the tunnel's namespace is pinned, if the socket is inside it. */
  readonly tunnel?: string | undefined;
}

export function onMessages(socket: Socket, take: (message: Message) => void): void {
  let rest = "";
  socket.setEncoding("utf8").on("data", (text: string) => {
    const lines = (rest + text).split("\n");
    rest = lines.pop() ?? "";
    if (rest.length > BUFFERED_MAX) socket.destroy();
    for (const line of lines) if (!socket.destroyed) take(objectOrEmpty(tryParseJson(line)));
  });
}

/** Closes a connection whose peer does not read. */
export function send(socket: Socket, message: object): void {
  if (socket.writableLength > BUFFERED_MAX) socket.destroy();
  else if (socket.writable) socket.write(`${JSON.stringify(message)}\n`);
}

export function renewalIn(message: Message): ShortRenewal | undefined {
  const { clockId, flushMs, isStopped, lengthMs, problem, sentMs, wantsWaiver } = message;
  if (typeof clockId !== "string" || typeof problem !== "string") return undefined;
  if (!isTime(sentMs) || !isTime(lengthMs) || !isTime(flushMs)) return undefined;
  const flags = { isStopped: isStopped === true, wantsWaiver: wantsWaiver === true };
  return { clockId, sentMs, lengthMs, flushMs, problem: problem.slice(0, PROBLEM_LENGTH_MAX), ...flags };
}

export function grantIn(message: Message): ShortGrant | undefined {
  const { clockId, deadlineMs, isReleased, isWaived, lengthMs, sentMs, snapshotMs } = message;
  if (typeof clockId !== "string" || !isTime(sentMs) || !isTime(lengthMs)) return undefined;
  if (!isTime(deadlineMs) || !isTime(snapshotMs)) return undefined;
  const flags = { isReleased: isReleased === true, isWaived: isWaived === true };
  return { clockId, sentMs, lengthMs, deadlineMs, snapshotMs, ...flags };
}

function isTime(value: unknown): value is number {
  return typeof value === "number" && value >= 0 && value <= Number.MAX_SAFE_INTEGER;
}
