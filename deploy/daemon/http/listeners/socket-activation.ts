// Listening sockets passed by systemd (sd_listen_fds(3)). They outlive the daemon, so a container's bind mount of one
// survives a restart.

import { socketPath } from "../../../../native/index.ts";

const FIRST_FD = 3;

export interface ActivatedSocket {
  readonly fd: number;
  /** Set for Unix sockets. */
  readonly path: string | undefined;
}

/** Removes the variables from `env`, so child processes do not inherit them. */
export function takeActivatedSockets(env: NodeJS.ProcessEnv, pid: number): readonly ActivatedSocket[] {
  const length = Number(env["LISTEN_PID"]) === pid ? Number(env["LISTEN_FDS"]) : 0;
  delete env["LISTEN_PID"];
  delete env["LISTEN_FDS"];
  delete env["LISTEN_FDNAMES"];
  return Array.from({ length }, (_, index) => ({ fd: FIRST_FD + index, path: socketPath(FIRST_FD + index) }));
}
