// Starts, adopts, replaces and stops the keeper's process. Its directory is a tmpfs of its own, so that no disk can delay
// a renewal, and so that nothing in it survives a reboot.

import { fstatSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { type Socket, connect } from "node:net";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import {
  detachTmpfs,
  mountPrivateTmpfs,
  raisePriority,
  signalSupervisor,
  startSupervisor,
  supervisorPid,
} from "../../../../native/index.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import type { Logger } from "../../../../proto/base/log.ts";
import { GREETING, type Handover, KEEPER_SOCKET, send } from "./channel.ts";

/** The keeper changes it every second. */
export const HEARTBEAT_FILE = "heartbeat";
const RELEASE_FILE = "release";
const ENTRY = new URL(
  import.meta.url.endsWith(".ts") ? "../../../lease-keeper.ts" : "lease-keeper.js",
  import.meta.url,
);
const NODE_FLAGS = ["--max-semi-space-size=1", "--v8-pool-size=1"];
/** A keeper without a heartbeat for this many checks is replaced. A pause of the daemon adds none. */
const MISSED_CHECKS_MAX = 40;
const HANDOVER_MS_MAX = 5_000;
const POLL_MS = 20;

export interface KeeperProcessOptions {
  readonly dir: string;
  readonly marksDir: string;
  readonly isHomeOf: (leaseId: string) => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class KeeperProcess {
  readonly #options: KeeperProcessOptions;
  /** The open relays, each of which shows that both daemons of its lease run. */
  readonly #relays = new Set<Handover>();
  readonly #release = `${fileURLToPath(ENTRY)} ${statSync(ENTRY).mtimeMs}`;
  #heartbeat = { changedMs: 0, missed: 0 };

  constructor(options: KeeperProcessOptions) {
    this.#options = options;
  }

  /** Call it before writing to the directory. */
  mount(): void {
    const { dir } = this.#options;
    if (this.#isMounted) return;
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    mountPrivateTmpfs(dir);
  }

  /** Call it regularly while there are orders. Calls must not overlap with each other or with `stop`. */
  async ensure(leaseIds: readonly string[], signal: AbortSignal): Promise<void> {
    const { dir, logger, marksDir } = this.#options;
    const changedMs = statSync(join(dir, HEARTBEAT_FILE), { throwIfNoEntry: false })?.mtimeMs ?? 0;
    this.#heartbeat = { changedMs, missed: changedMs === this.#heartbeat.changedMs ? this.#heartbeat.missed + 1 : 0 };
    if (signalSupervisor(dir, "retry")) {
      const isOutdated = readFileSync(join(dir, RELEASE_FILE), "utf8") !== this.#release;
      // A new keeper can reconnect only through the daemons.
      const isRelayed = (id: string): boolean => this.#relays.values().some(({ leaseId }) => leaseId === id);
      const hangs = this.#heartbeat.missed >= MISSED_CHECKS_MAX;
      if (hangs) logger.error("the lease keeper does not respond; restarting it", { log: join(dir, "stderr.log") });
      else if (!isOutdated || !leaseIds.every(isRelayed)) return;
      await this.#kill(signal);
    }
    this.#heartbeat.missed = 0;
    writeFileSync(join(dir, RELEASE_FILE), this.#release);
    await startSupervisor(dir, [process.execPath, ...NODE_FLAGS, fileURLToPath(ENTRY), dir, marksDir]);
    // A keeper that has crashed must start again before the home disarms, also on a busy host.
    const pid = supervisorPid(dir) ?? 0;
    if (pid > 0) raisePriority(pid);
  }

  /** Removes the directory too, unless it is needed again by the time that the keeper has exited. */
  async stop(isNeeded: () => boolean, signal: AbortSignal): Promise<void> {
    const { dir } = this.#options;
    await this.#kill(signal);
    if (isNeeded()) return;
    if (this.#isMounted) detachTmpfs(dir);
    rmSync(dir, { recursive: true, force: true });
  }

  /** The caller handles the connection's errors. */
  connect(handover: Handover): Socket {
    const local = connect(join(this.#options.dir, KEEPER_SOCKET));
    send(local, handover);
    if (handover.socket === undefined) this.#relays.add(handover);
    local.once("close", () => this.#relays.delete(handover));
    return local;
  }

  /** Hands a connection to the keeper if a standby's keeper has opened it, and otherwise calls `serve`. */
  route(socket: Socket, serve: () => void, tunnel?: string): void {
    const close = (): void => void socket.destroy();
    const read = (): void => {
      const bytes = socket.read(socket.readableLength) as Buffer | null;
      if (bytes === null) return;
      socket.off("readable", read).off("end", close);
      // The greeting is one short write, and the standby dials again if it arrives in pieces.
      if (bytes.toString("latin1", 0, GREETING.length) === GREETING)
        this.#handOver(socket, { leaseId: bytes.toString("latin1", GREETING.length, 256).trimEnd(), tunnel });
      else {
        socket.unshift(bytes);
        serve();
      }
    };
    socket.on("readable", read).on("end", close);
  }

  get #isMounted(): boolean {
    const { dir } = this.#options;
    const own = statSync(dir, { throwIfNoEntry: false });
    return own !== undefined && own.dev !== statSync(dirname(dir)).dev;
  }

  #handOver(socket: Socket, { leaseId, tunnel }: Handover): void {
    // The peer is not authenticated yet, and the keeper must stay punctual however many connect.
    if (!this.#options.isHomeOf(leaseId)) return void socket.destroy();
    const { fd } = (socket as unknown as { readonly _handle: { readonly fd: number } })._handle;
    const local = this.connect({ leaseId, tunnel, socket: { pid: process.pid, fd, inode: fstatSync(fd).ino } });
    const close = (): void => {
      cancel();
      socket.destroy();
      local.destroy();
    };
    const cancel = this.#options.clock.after(HANDOVER_MS_MAX, close);
    local.on("data", close).on("error", close).on("close", close);
  }

  async #kill(signal: AbortSignal): Promise<void> {
    const { clock, dir } = this.#options;
    while (signalSupervisor(dir, "kill")) await clock.sleep(POLL_MS, signal);
  }
}
