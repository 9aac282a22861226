// The daemon flags that configure the Docker API's listeners. They match dockerd's flags where those exist.

import { isIP } from "node:net";
import { homedir } from "node:os";
import { basename, dirname, isAbsolute, join, normalize } from "node:path";
import type { Command } from "commander";
import { invalid } from "../../../../proto/base/errors.ts";

export interface ApiOptions {
  /** Socket paths. The CLI uses the first. */
  readonly sockets: readonly [string, ...string[]];
  /** The name or GID of the group that may use the sockets. Empty for root only. */
  readonly group: string;
  readonly ports: readonly { readonly host: string; readonly port: number }[];
  /** Sockets passed by systemd are always served. `fd://` requires at least one. */
  readonly requiresActivation: boolean;
  /** File paths by flag name. Undefined without TLS. */
  readonly tls: Readonly<Record<"tlscacert" | "tlscert" | "tlskey", string>> | undefined;
}

type Flags = Partial<
  Record<"dockerSocket" | "dockerGroup" | "tlscacert" | "tlscert" | "tlskey", string> &
    Record<"tls" | "tlsverify", boolean> & { host: readonly string[] }
>;

const SOCKET_PATH_BYTES_MAX = 107;

export function addApiFlags(command: Command): Command {
  return command
    .option("--docker-socket <path>", "Unix socket for the Docker API (default docker.sock next to --socket)")
    .option("--docker-group <group>", "Group for the Docker API socket (grants root access)")
    .option(
      "-H, --host <address>",
      "Additional Docker API socket(s) to listen on (unix://PATH, tcp://ADDRESS:PORT or fd://)",
      // Docker's documentation uses the form -H=ADDRESS.
      (value: string, all: readonly string[] | undefined) => [...(all ?? []), value.replace(/^=/, "")],
    )
    .option("--tls", "Use TLS; implied by --tlsverify, and not allowed without it")
    .option("--tlsverify", "Use TLS on TCP sockets and verify client certificates")
    .option("--tlscacert <file>", "Trust only client certificates signed by this CA (default ~/.docker/ca.pem)")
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
        `the Docker API socket "${path}" (--docker-socket, -H) must be an absolute path of at most 107 bytes`,
      );
    if (normalize(path) === normalize(rpcSocket))
      throw invalid(`${path} is already used as --socket; the Docker API needs a different path`);
  }
  const ports = tcp.map((text) => portOf(text, tls === undefined ? 2375 : 2376));
  if (tls === undefined) for (const port of ports) checkLoopback(port.host);
  return { sockets, group: dockerGroup, ports, requiresActivation: fd.length > 0, tls };
}

/** Avoids Docker's own socket, and that of a second daemon in the same directory. */
function defaultSocket(rpcSocket: string): string {
  const dir = dirname(normalize(rpcSocket));
  const hasOwnDirectory = basename(rpcSocket) === "tsswarmd.sock" && dir !== "/run" && dir !== "/var/run";
  return join(dir, hasOwnDirectory ? "docker.sock" : `${basename(rpcSocket, ".sock")}-docker.sock`);
}

function tlsOf({ tls, tlsverify, tlscacert, tlscert, tlskey }: Flags): ApiOptions["tls"] {
  if (tlsverify !== true) {
    if ((tls ?? tlscacert ?? tlscert ?? tlskey) === undefined) return undefined;
    throw invalid("TLS requires --tlsverify: without it, any client would have root access");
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

/** Throws unless the address is a loopback address. */
export function checkLoopback(address: string): void {
  if (address.startsWith("127.") || address === "::1") return;
  throw invalid(
    `cannot serve the Docker API on ${address} without TLS, because any client would have root access: add --tlsverify with --tlscacert, --tlscert and --tlskey, or listen on 127.0.0.1`,
  );
}
