// Whose process is at the other end of a unix socket, as the kernel knows it.

import { readFileSync } from "node:fs";
import type { Socket } from "node:net";
import { libc } from "./ffi.ts";
import { descriptorOf } from "./socket-queue.ts";

const SOL_SOCKET = 1;
const SO_PEERCRED = 17;
/** struct ucred: pid, uid, gid. */
const UCRED_FIELDS = 3;
const NO_UID = 0xffff_ffff;

const getsockopt = libc<(fd: number, level: number, name: number, value: Uint32Array, length: Uint32Array) => number>(
  "int getsockopt(int fd, int level, int name, void *value, void *length)",
);

export interface PeerUser {
  readonly uid: number;
  /** Who logged in; sudo and su leave it as it is. `uid` where that is not known. */
  readonly loginUid: number;
}

/** Undefined for a socket that is closed, or of another kind. */
export function peerUser(socket: Socket): PeerUser | undefined {
  const credentials = new Uint32Array(UCRED_FIELDS);
  const result = getsockopt(
    descriptorOf(socket),
    SOL_SOCKET,
    SO_PEERCRED,
    credentials,
    Uint32Array.of(credentials.byteLength),
  );
  const [pid = 0, uid = NO_UID] = credentials;
  if (result < 0 || uid === NO_UID) return undefined;
  const loginUid = loginUidOf(pid);
  return { uid, loginUid: loginUid === NO_UID ? uid : loginUid };
}

function loginUidOf(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/loginuid`, "utf8"));
  } catch {
    // The process has ended, or the kernel has no auditing.
    return NO_UID;
  }
}
