// Passes the containers' DNS sockets from the daemon to a stand-in process when the daemon exits, and from there to the
// next daemon. The sockets stay open throughout, so a query waits in the kernel until one of them reads it.

import { closeSync, fstatSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { type OpenedSockets, SocketHolder, copySocket, hasSocket } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Resolver } from "../component.ts";
import { type SocketRecord, SocketRecords } from "./socket-records.ts";

/** After an upgrade this is the new release's program, so its name and arguments must not change. */
const STAND_IN = new URL(
  import.meta.url.endsWith(".ts") ? "../../dns-stand-in.ts" : "dns-stand-in.js",
  import.meta.url,
);
/** New sockets reach the holder in batches. If the daemon dies first, the stand-in opens others. */
const BATCH_MS = 100;
const RETRY_MS = 1_000;
/** How many stand-ins in a row may crash before none is started again. */
const CRASHES_MAX = 5;

export interface DnsHandoverOptions {
  readonly runDir: string;
  readonly stateDir: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Held {
  readonly sockets: OpenedSockets;
  /** Answers the queries that were already read, then closes the sockets. */
  readonly drain: () => Promise<void>;
}

export class DnsHandover {
  readonly #options: DnsHandoverOptions;
  readonly #records: SocketRecords;
  /** 0 in the daemon, 1 in its stand-in, and one more after each crash of that. */
  readonly #turn: number;
  /** Read once, because a starting daemon may delete records at any time. */
  readonly #inherited: ReadonlyMap<string, SocketRecord>;
  readonly #held = new Map<string, Held>();
  #holder: SocketHolder | undefined;
  #pending: { readonly ms: number; readonly cancel: () => void } | undefined;
  #isClosed = false;

  /** Starts a new generation of records, for a daemon. */
  static open(options: DnsHandoverOptions): DnsHandover {
    const earlier = SocketRecords.list(options.runDir);
    for (const records of earlier) records.removeIfAbandoned();
    return new DnsHandover(options, new SocketRecords(options.runDir, (earlier[0]?.generation ?? 0) + 1), 0);
  }

  constructor(options: DnsHandoverOptions, records: SocketRecords, turn: number) {
    this.#options = options;
    this.#records = records;
    this.#turn = turn;
    this.#inherited = new Map(records.all().map((record) => [record.containerId, record]));
  }

  saveNodeId(id: string): void {
    this.#try(() => this.#records.saveNodeId(id));
  }

  /** Whether an earlier daemon's stand-in is answering the container. */
  isCovered({ containerId, pid }: Resolver): boolean {
    return this.#earlier().some((records) => {
      const record = records.get(containerId);
      return record?.pid === pid && hasSocket(records.holderPid(), record.udp);
    });
  }

  /** In a stand-in, returns the container's sockets if they came from the holder. */
  inherited({ containerId, pid }: Resolver): OpenedSockets | undefined {
    const own = this.#inherited.get(containerId);
    return own?.pid === pid && isOpenHere(own) ? socketsOf(own) : undefined;
  }

  /**
   * Takes the container over from any earlier stand-in. Returns its sockets if they are on the port that queries are
   * redirected to.
   */
  take({ containerId, pid }: Resolver, udpPort: number | undefined): OpenedSockets | undefined {
    let taken: OpenedSockets | undefined;
    for (const records of this.#earlier()) {
      const record = records.get(containerId);
      if (record?.pid === pid && record.udp.port === udpPort) taken ??= copySockets(records.holderPid(), record);
      records.remove(containerId);
    }
    return taken;
  }

  /** Call `release` before closing the sockets. */
  hold({ containerId, pid, sandbox }: Resolver, held: Held): void {
    const { tcpFd, tcpPort, udpFd, udpPort } = held.sockets;
    const udp = { fd: udpFd, inode: fstatSync(udpFd).ino, port: udpPort };
    const tcp = { fd: tcpFd, inode: fstatSync(tcpFd).ino, port: tcpPort };
    this.#held.set(containerId, held);
    // A stand-in must not bring back a record that a daemon has just deleted.
    const isCurrent = (): boolean => (this.#records.get(containerId)?.udp.inode ?? udp.inode) === udp.inode;
    if (this.#turn === 0 || !isCurrent()) this.#try(() => this.#records.save({ containerId, pid, udp, tcp, sandbox }));
    this.#replaceHolderIn(this.#holder === undefined ? 0 : BATCH_MS);
  }

  release(containerId: string): void {
    this.#held.delete(containerId);
    if (!this.#isClosed) this.#records.remove(containerId);
    // The holder's copies keep the container's network namespace, and so its addresses, alive.
    this.#replaceHolderIn(0);
  }

  /** Starts the stand-in, and resolves once this process has answered its last queries. */
  async handOver(): Promise<void> {
    if (this.#pending !== undefined) this.#replaceHolder();
    this.#holder?.release();
    this.close();
    await Promise.all([...this.#held.values()].map(({ drain }) => drain()));
  }

  /** No stand-in starts after this. */
  close(): void {
    this.#isClosed = true;
    this.#pending?.cancel();
    this.#holder?.cancel();
  }

  #earlier(): readonly SocketRecords[] {
    return SocketRecords.list(this.#options.runDir).filter(({ generation }) => generation < this.#records.generation);
  }

  #replaceHolderIn(ms: number): void {
    if (this.#isClosed || this.#turn > CRASHES_MAX || (this.#pending?.ms ?? Infinity) <= ms) return;
    this.#pending?.cancel();
    this.#pending = { ms, cancel: this.#options.clock.after(ms, () => this.#replaceHolder()) };
  }

  /** A holder cannot receive more sockets, so a new one is started before the old one is ended. */
  #replaceHolder(): void {
    this.#pending?.cancel();
    this.#pending = undefined;
    const old = this.#holder;
    this.#holder = undefined;
    if (this.#held.size > 0 && !this.#try(() => this.#startHolder())) this.#replaceHolderIn(RETRY_MS);
    old?.cancel();
  }

  #startHolder(): void {
    const { runDir, stateDir } = this.#options;
    const words = [resolve(runDir), resolve(stateDir), String(this.#records.generation), String(this.#turn + 1)];
    this.#holder = SocketHolder.start({
      fds: [...this.#held.values()].flatMap(({ sockets }) => [sockets.udpFd, sockets.tcpFd]),
      command: [process.execPath, fileURLToPath(STAND_IN), ...words],
      logPath: resolve(this.#records.logPath),
      onLost: () => this.#replaceHolderIn(RETRY_MS),
    });
    if (this.#turn === 0) this.#records.saveHolderPid(this.#holder.pid);
  }

  /** Containers must start even if their names would not survive the daemon. Returns whether the step succeeded. */
  #try(step: () => void): boolean {
    try {
      step();
      return true;
    } catch (error) {
      const fields = { error: errorText(error) };
      this.#options.logger.warn("failed to prepare the DNS stand-in; lookups may fail during a restart", fields);
      return false;
    }
  }
}

function isOpenHere({ tcp, udp }: SocketRecord): boolean {
  return hasSocket(process.pid, udp) && hasSocket(process.pid, tcp);
}

function socketsOf({ tcp, udp }: SocketRecord): OpenedSockets {
  return { udpFd: udp.fd, udpPort: udp.port, tcpFd: tcp.fd, tcpPort: tcp.port };
}

function copySockets(pid: number, record: SocketRecord): OpenedSockets | undefined {
  const [udpFd, tcpFd] = [copySocket(pid, record.udp), copySocket(pid, record.tcp)];
  if (udpFd !== undefined && tcpFd !== undefined) return { ...socketsOf(record), udpFd, tcpFd };
  for (const fd of [udpFd, tcpFd]) if (fd !== undefined) closeSync(fd);
  return undefined;
}
