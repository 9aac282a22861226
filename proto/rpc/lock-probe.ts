// Checks whether a manager waits for its unlock key, by starting a TLS handshake.

import { once } from "node:events";
import { connect } from "node:tls";
import { systemClock } from "../base/clock.ts";
import { hasErrno } from "../base/errors.ts";
import { LOCKED_CODE } from "../model/autolock/locked.ts";
import { ROLE_UNITS } from "./tls.ts";

const TIMEOUT_MS = 2_000;

/** `addr` is host:port. Never rejects. */
export async function probeLock(addr: string, signal: AbortSignal): Promise<boolean> {
  const url = URL.parse(`tcp://${addr}`);
  if (url === null) return false;
  const host = url.hostname.replace(/^\[|\]$/g, "");
  const socket = connect({ host, port: Number(url.port), servername: ROLE_UNITS.manager });
  const cancel = systemClock.after(TIMEOUT_MS, () => socket.destroy(new Error("connection timed out")));
  try {
    await once(socket, "secureConnect", { signal });
    return false;
  } catch (error) {
    return hasErrno(error, LOCKED_CODE);
  } finally {
    cancel();
    socket.destroy();
  }
}
