// The daemon records its arguments next to its socket. If it is not running when the host shuts down, the CLI uses them
// to run it once more, only to stop the containers. The run directory is empty after a boot.

import { existsSync, readFileSync, statSync } from "node:fs";
import { writeAtomicBlocking } from "./durable.ts";
import { SwarmError } from "./errors.ts";
import { readProcessFile } from "./process.ts";
import { linkAlias, rpcSocketOf } from "./socket-links.ts";

/** If this environment variable is "1", the daemon stops all containers and exits. */
export const SHUTDOWN_VARIABLE = "TSSWARMD_SHUTDOWN";
/** A fixed path that identifies the daemon wherever its socket is. tsswarmd.service sets it for the shutdown unit. */
const ALIAS_VARIABLE = "TSSWARMD_SOCKET_ALIAS";

export interface DaemonArguments {
  readonly args: readonly string[];
  /** Relative paths in `args` start here. */
  readonly cwd: string;
  /** The environment variables that configure tsswarm. */
  readonly env: Readonly<Record<string, string | undefined>>;
  readonly pid: number;
  /** Tells the process from a later one with the same PID. */
  readonly commandLine: string;
}

/** `settings` is the content of daemon.json, which may be edited or broken by the time of the shutdown. */
export function saveDaemonArguments(socket: string, daemon: NodeJS.Process, settings: object): void {
  const alias = daemon.env[ALIAS_VARIABLE] ?? "";
  if (alias !== "") linkAlias({ rpc: socket, alias });
  const env = Object.fromEntries(Object.entries(daemon.env).filter(([name]) => name.startsWith("TSSWARM")));
  const { argv, pid } = daemon;
  const copy = `${socket}.json`;
  writeAtomicBlocking(copy, JSON.stringify(settings));
  const saved: DaemonArguments = {
    args: [...argv.slice(2), "--config-file", copy],
    cwd: daemon.cwd(),
    env,
    pid,
    commandLine: readProcessFile(pid, "cmdline"),
  };
  writeAtomicBlocking(`${socket}.args`, JSON.stringify(saved));
}

/** Returns undefined if no daemon has used the socket since the host booted. */
export function readDaemonArguments(socket: string): DaemonArguments | undefined {
  const path = `${rpcSocketOf(socket)}.args`;
  if (!existsSync(path)) return undefined;
  if (statSync(path).uid !== process.getuid?.())
    throw new SwarmError("PermissionDenied", `${path} belongs to another user: run it as root`);
  return JSON.parse(readFileSync(path, "utf8")) as DaemonArguments;
}

/** Whether the daemon's process exists. It has no socket while it starts or stops. */
export function isStillRunning({ commandLine, pid }: DaemonArguments): boolean {
  return commandLine !== "" && readProcessFile(pid, "cmdline") === commandLine;
}
