// Secures the direct connection of two keepers with a key that they have exchanged through their daemons. The standby
// dials and greets, and the home starts the handshake, so that the home's daemon has read none of it.

import { createHmac } from "node:crypto";
import { Socket } from "node:net";
import { connect, createServer } from "node:tls";
import type { Clock } from "../../../../proto/base/clock.ts";
import { GREETING } from "./channel.ts";
import { openInTunnel } from "./tunnel.ts";
import type { ImagePort } from "./types.ts";

/** TLS 1.3 would also accept a certificate instead of the key. */
const PSK_ONLY = { ciphers: "ECDHE-PSK-CHACHA20-POLY1305", minVersion: "TLSv1.2", maxVersion: "TLSv1.2" } as const;
/** A new attempt is sooner than TCP's backoff. */
const CONNECT_MS_MAX = 1_500;
/** The home's daemon must accept the connection in this time. */
const HANDSHAKE_MS_MAX = 5_000;

interface Secured {
  readonly leaseId: string;
  /** In hexadecimal. */
  readonly key: string;
  readonly clock: Clock;
}

export function keyOf({ leaseId, secret }: { readonly leaseId: string; readonly secret: string }): string {
  return createHmac("sha256", secret).update(leaseId).digest("hex");
}

/** The home's end. Resolves with undefined if the handshake fails. */
export function greetStandby(socket: Socket, { clock, key, leaseId }: Secured): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const pskCallback = (): { psk: Buffer; identity: string } => ({ psk: Buffer.from(key, "hex"), identity: leaseId });
    const secure = connect({ ...PSK_ONLY, socket, pskCallback, checkServerIdentity: () => undefined });
    const cancel = clock.after(HANDSHAKE_MS_MAX, () => secure.destroy());
    // An error is followed by "close".
    secure.on("error", () => undefined).once("close", () => resolve(undefined));
    secure.once("secureConnect", () => {
      cancel();
      resolve(secure);
    });
  });
}

/** The standby's end. Resolves with undefined if it fails. */
export async function dialHome({ host, port, tunnel }: ImagePort, secured: Secured): Promise<Socket | undefined> {
  // The tunnel may be down for now, and the standby dials again.
  const options =
    tunnel === undefined
      ? {}
      : await openInTunnel(tunnel).then(
          (fd) => ({ fd }),
          () => undefined,
        );
  return options && greetHome(new Socket(options).setNoDelay().connect({ host, port }), secured);
}

function greetHome(socket: Socket, { clock, key, leaseId }: Secured): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    let cancel = clock.after(CONNECT_MS_MAX, () => socket.destroy());
    const server = createServer({ ...PSK_ONLY, pskCallback: () => Buffer.from(key, "hex") }, (secure) => {
      cancel();
      resolve(secure.on("error", () => undefined));
    });
    server.on("tlsClientError", () => socket.destroy());
    // An error is followed by "close".
    socket.on("error", () => undefined).once("close", () => resolve(undefined));
    socket.once("connect", () => {
      cancel();
      cancel = clock.after(HANDSHAKE_MS_MAX, () => socket.destroy());
      socket.write(`${GREETING}${leaseId}\n`, () => socket.destroyed || server.emit("connection", socket));
    });
  });
}
