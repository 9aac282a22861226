// The datagrams with which a joining host and the leader test the tunnel's port. WireGuard ignores them.

import { type Socket, createSocket } from "node:dgram";
import { once } from "node:events";
import type { ExchangeNonce } from "../../../manager/index.ts";
import { watchUdp } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, preconditionError } from "../../../proto/base/errors.ts";

interface Target {
  readonly address: string;
  readonly port: number;
  readonly nonce: number;
}

const REPEAT_MS = 25;
const WATCH_MS = 400;

/** The leader's side. Its WireGuard device has the port, so it can only watch. */
export function nonceExchanger(clock: Clock): ExchangeNonce {
  return async ({ hostAddr, leaderAddr, nonce, port }, signal) => {
    using watch = watchUdp({ family: leaderAddr.includes(":") ? "v6" : "v4", port, nonce });
    using _sender = repeatNonce(clock, { address: hostAddr, port, nonce });
    for (let waitedMs = 0; waitedMs < WATCH_MS; waitedMs += REPEAT_MS) {
      await clock.sleep(REPEAT_MS, signal);
      if (watch.hasArrived()) return true;
    }
    return false;
  };
}

/** Sends from a random port until it is disposed. Sends nothing if the address is empty. */
export function repeatNonce(clock: Clock, { address, nonce, port }: Target): Disposable {
  const socket = socketFor(address);
  let cancel = (): void => undefined;
  const send = (): void => {
    socket.send(bytesOf(nonce), port, address, () => undefined);
    cancel = clock.after(REPEAT_MS, send);
  };
  if (address !== "") send();
  return {
    [Symbol.dispose]: () => {
      cancel();
      socket.close();
    },
  };
}

/** Listens on all addresses of the same family as `address`. */
export async function listenForNonce(target: Target): Promise<Disposable & { readonly hasArrived: () => boolean }> {
  const socket = socketFor(target.address);
  let hasArrived = false;
  socket.on("message", (content) => (hasArrived ||= content.equals(bytesOf(target.nonce))));
  await once(socket.bind(target.port), "listening").catch((error: unknown) => {
    socket.close();
    throw preconditionError(`cannot listen on ${target.port}/udp: ${errorText(error)}`);
  });
  return { hasArrived: () => hasArrived, [Symbol.dispose]: () => void socket.close() };
}

/** A datagram that cannot be sent counts as lost. */
function socketFor(address: string): Socket {
  return createSocket(address.includes(":") ? "udp6" : "udp4").on("error", () => undefined);
}

function bytesOf(nonce: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(nonce);
  return bytes;
}
