// The daemon's flags that say where Docker's Engine API is served. They are dockerd's where it has them.

import { isIP } from "node:net";
import { homedir } from "node:os";
import { basename, dirname, isAbsolute, join, normalize } from "node:path";
import type { Command } from "commander";
import { invalid } from "../../../proto/base/errors.ts";

export interface ApiOptions {
  /** Paths; the command calls the first. */
  readonly sockets: readonly [string, ...string[]];
  /** Who besides root may use them, by name or number; empty: nobody. */
  readonly group: string;
  readonly ports: readonly { readonly host: string; readonly port: number }[];
  /** Sockets that systemd hands over are always served; with `fd://` there must be one. */
  readonly needsHanded: boolean;
  /** Paths, by their flags. Undefined: no TLS. */
  readonly tls: Readonly<Record<"tlscacert" | "tlscert" | "tlskey", string>> | undefined;
}

type Flags = Partial<
  Record<"dockerSocket" | "dockerGroup" | "tlscacert" | "tlscert" | "tlskey", string> &
    Record<"tls" | "tlsverify", boolean> & { host: readonly string[] }
>;

const SOCKET_PATH_BYTES_MAX = 107;

export function addApiFlags(command: Command): Command {
  return command
    .option("--docker-socket <path>", "Socket for Docker's API (default docker.sock beside --socket)")
    .option("--docker-group <group>", "Group that may use it, and so do all that root can")
    .option(
      "-H, --host <address>",
      "Where else Docker's API is served (unix://PATH, tcp://ADDRESS:PORT or fd://)",
      // Docker's manual writes -H=ADDRESS.
      (value: string, all: readonly string[] | undefined) => [...(all ?? []), value.replace(/^=/, "")],
    )
    .option("--tls", "Use TLS; implied by --tlsverify, and refused without it")
    .option("--tlsverify", "Use TLS on TCP, and verify the clients")
    .option("--tlscacert <file>", "Trust clients signed only by this CA (default ~/.docker/ca.pem)")
    .option("--tlscert <file>", "Path to TLS certificate file (default ~/.docker/cert.pem)")
    .option("--tlskey <file>", "Path to TLS key file (default ~/.docker/key.pem)");
}

export function apiOptionsOf(command: Command, rpcSocket: string): ApiOptions {
  const flags = command.opts<Flags>();
  const { dockerSocket = defaultSocket(rpcSocket), dockerGroup = "", host = [] } = flags;
  const tls = tlsOf(flags);
  const kindOf = (text: string): string => /^(unix(?=:\/\/)|fd(?=:\/\/$))/.exec(text)?.[0] ?? "tcp";
  const { unix = [], fd = [], tcp = [] } = Object.groupBy(new Set(host), kindOf);
  const sockets = [dockerSocket, ...unix.map((text) => text.slice("unix://".length))] as const;
  for (const path of sockets) {
    if (!isAbsolute(path) || Buffer.byteLength(path) > SOCKET_PATH_BYTES_MAX)
      throw invalid(
        `the socket "${path}" for Docker's API (--docker-socket, -H) must be an absolute path of at most 107 bytes`,
      );
    if (normalize(path) === normalize(rpcSocket)) throw invalid(`${path} is --socket; Docker's API needs another path`);
  }
  const ports = tcp.map((text) => portOf(text, tls === undefined ? 2375 : 2376));
  if (tls === undefined) for (const port of ports) checkLoopback(port.host);
  return { sockets, group: dockerGroup, ports, needsHanded: fd.length > 0, tls };
}

/** Never Docker's own, nor that of a second daemon in the same folder. */
function defaultSocket(rpcSocket: string): string {
  const dir = dirname(normalize(rpcSocket));
  const hasOwnFolder = basename(rpcSocket) === "tsswarmd.sock" && dir !== "/run" && dir !== "/var/run";
  return join(dir, hasOwnFolder ? "docker.sock" : `${basename(rpcSocket, ".sock")}-docker.sock`);
}

function tlsOf({ tls, tlsverify, tlscacert, tlscert, tlskey }: Flags): ApiOptions["tls"] {
  if (tlsverify !== true) {
    if ((tls ?? tlscacert ?? tlscert ?? tlskey) === undefined) return undefined;
    throw invalid("TLS needs --tlsverify: without it anybody could call, and do all that root can");
  }
  const usual = (name: string): string => join(process.env["DOCKER_CERT_PATH"] ?? join(homedir(), ".docker"), name);
  return {
    tlscacert: tlscacert ?? usual("ca.pem"),
    tlscert: tlscert ?? usual("cert.pem"),
    tlskey: tlskey ?? usual("key.pem"),
  };
}

function portOf(text: string, usualPort: number): ApiOptions["ports"][number] {
  const match = /^(?:tcp:\/\/)?(?:\[(.+)\]|([^:/]*))(?::(\d+))?$/.exec(text);
  const host = (match?.[1] ?? match?.[2])?.replace(/^(localhost)?$/, "127.0.0.1") ?? "";
  const port = Number(match?.[3] ?? usualPort);
  if (text !== "" && isIP(host) !== 0 && port >= 1 && port <= 65_535) return { host, port };
  throw invalid(
    `invalid -H "${text}": it must be unix://PATH, fd:// or tcp://ADDRESS:PORT, such as tcp://0.0.0.0:2376`,
  );
}

/** Throws unless only this machine reaches the address. */
export function checkLoopback(address: string): void {
  if (address.startsWith("127.") || address === "::1") return;
  throw invalid(
    `Docker's API is not served on ${address} without TLS, as whoever reaches it can do all that root can: add --tlsverify with --tlscacert, --tlscert and --tlskey, or listen on 127.0.0.1`,
  );
}
