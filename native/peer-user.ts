// Identifies the user and process at the other end of a Unix socket, using SO_PEERCRED.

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
  /** The audit login UID, which sudo and su do not change. Falls back to `uid` if it is unknown. */
  readonly loginUid: number;
}

/** Returns undefined if the socket is closed or is not a Unix socket. */
export function peerUser(socket: Socket): PeerUser | undefined {
  const [pid = 0, uid = NO_UID] = credentialsOf(socket);
  if (uid === NO_UID) return undefined;
  const loginUid = loginUidOf(pid);
  return { uid, loginUid: loginUid === NO_UID ? uid : loginUid };
}

/** For a client's socket, the process that began to listen. 0 if it is unknown, or outside this PID namespace. */
export function peerPid(socket: Socket): number {
  return credentialsOf(socket)[0] ?? 0;
}

function credentialsOf(socket: Socket): readonly number[] {
  const credentials = new Uint32Array(UCRED_FIELDS);
  const result = getsockopt(
    descriptorOf(socket),
    SOL_SOCKET,
    SO_PEERCRED,
    credentials,
    Uint32Array.of(credentials.byteLength),
  );
  return result < 0 ? [] : [...credentials];
}

function loginUidOf(pid: number): number {
  try {
    return Number(readFileSync(`/proc/${pid}/loginuid`, "utf8"));
  } catch {
    // The process has exited, or the kernel has no audit support.
    return NO_UID;
  }
}
