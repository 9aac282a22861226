// The Docker API's listeners: Unix sockets, TCP ports, and sockets passed by systemd.

import { execFile } from "node:child_process";
import { statSync } from "node:fs";
import { chmod, chown } from "node:fs/promises";
import type { Socket } from "node:net";
import { promisify } from "node:util";
import { SwarmError, causedBy, errorText, invalid, preconditionError } from "../../../../proto/base/errors.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { Listener } from "../../../../proto/rpc/listener.ts";
import { claimSocket } from "../../host/claim.ts";
import type { ActivatedSocket } from "./socket-activation.ts";
import { type ApiOptions, checkLoopback } from "./options.ts";
import { openTls } from "./tls.ts";

const KEEP_ALIVE_MS = 60_000;
const GROUP_LOOKUP_TIMEOUT_MS = 30_000;

export interface ApiListenersOptions extends ApiOptions {
  readonly activated: readonly ActivatedSocket[];
  readonly logger: Logger;
  readonly accept: (socket: Socket) => void;
}

export class ApiListeners {
  readonly #options: ApiListenersOptions;
  readonly #listeners: Listener[] = [];

  static async open(options: ApiListenersOptions): Promise<ApiListeners> {
    if (options.requiresActivation && options.activated.length === 0)
      throw preconditionError(
        "-H fd:// requires socket activation, but systemd passed no socket: start tsswarmd.socket first",
      );
    const listeners = new ApiListeners(options);
    try {
      await listeners.#openPorts();
      await listeners.#openSockets();
      return listeners;
    } catch (error) {
      listeners.close();
      throw error;
    }
  }

  private constructor(options: ApiListenersOptions) {
    this.#options = options;
  }

  /** Also closes all connections. */
  close(): void {
    for (const listener of this.#listeners) {
      listener.stop();
      listener.cut();
    }
  }

  async #openSockets(): Promise<void> {
    const { accept, group, activated, sockets } = this.#options;
    const gid = group === "" ? undefined : await groupId(group);
    const served: string[] = [];
    for (const { fd, path } of activated) {
      if (path === undefined) continue;
      if (!path.startsWith("/"))
        throw invalid(`any user could connect to the abstract socket ${path} from systemd: use a file system path`);
      await this.#listen({ fd }, accept);
      served.push(path);
    }
    for (const path of sockets) {
      if (served.some((other) => fileId(other) !== undefined && fileId(other) === fileId(path))) continue;
      await claimSocket(path, "--docker-socket");
      await this.#listen({ path }, accept);
      await chmod(path, 0o600);
      served.push(path);
    }
    if (gid === undefined) return;
    for (const path of served) {
      await chown(path, -1, gid);
      await chmod(path, 0o660);
    }
  }

  async #openPorts(): Promise<void> {
    const { accept, activated, logger, ports, tls: files } = this.#options;
    const admit = (socket: Socket): void => {
      for (const listener of this.#listeners)
        listener.proven(`${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`);
      accept(socket);
    };
    const tls = files === undefined ? undefined : await openTls(files);
    tls?.on("secureConnection", admit).on("tlsClientError", (error, socket) => {
      logger.debug("rejected a Docker API client", { error: errorText(error) });
      socket.destroy();
    });
    for (const at of [...ports, ...activated.filter(({ path }) => path === undefined).map(({ fd }) => ({ fd }))]) {
      const { host } = await this.#listen(at, (socket) => {
        socket.setKeepAlive(true, KEEP_ALIVE_MS);
        if (tls === undefined) admit(socket);
        else tls.emit("connection", socket);
      });
      if (tls !== undefined) continue;
      checkLoopback(host);
      logger.warn("the Docker API is listening on a port without TLS: every user of this host has root access", at);
    }
  }

  async #listen(at: Parameters<Listener["listen"]>[0], onConnection: (socket: Socket) => void): Promise<Listener> {
    const listener = new Listener(onConnection);
    await listener.listen(at).catch((error: unknown) => {
      throw causedBy(error, "FailedPrecondition", "failed to listen for the Docker API");
    });
    this.#listeners.push(listener);
    return listener;
  }
}

/** Equal for two paths to the same file. */
function fileId(path: string): string | undefined {
  const found = statSync(path, { throwIfNoEntry: false });
  return found && `${found.dev}:${found.ino}`;
}

export async function groupId(group: string): Promise<number> {
  if (/^\d{1,9}$/.test(group)) return Number(group);
  try {
    const { stdout } = await promisify(execFile)("getent", ["group", "--", group], {
      timeout: GROUP_LOOKUP_TIMEOUT_MS,
    });
    return Number(stdout.split(":")[2]);
  } catch (error) {
    const message = `--docker-group ${group}: no such group; create it with groupadd, or specify its GID`;
    throw new SwarmError("InvalidArgument", message, { cause: error });
  }
}
