// The files that say which process has each container's DNS sockets. Every daemon run gets a numbered directory under
// `<run>/dns`, which its stand-in inherits. A record is deleted by whoever takes the container over.
// The stand-in can be of a later release than the daemon that wrote these files, so fields may only be added.

import { existsSync, mkdirSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { HeldSocket } from "../../../native/index.ts";
import { writeAtomicBlocking } from "../../../proto/base/durable.ts";
import { hasErrno } from "../../../proto/base/errors.ts";
import { readJsonFileBlocking } from "../../../proto/base/json-file.ts";
import { type NetworkSandbox, hasProcessExited } from "../component.ts";

export interface SocketRecord {
  readonly containerId: string;
  /** A process in the container. It differs between runs of the same container. */
  readonly pid: number;
  readonly udp: HeldSocket & { readonly port: number };
  readonly tcp: HeldSocket & { readonly port: number };
  /** Absent for a standalone container, which has its own record of its networks. */
  readonly sandbox?: NetworkSandbox | undefined;
}

export class SocketRecords {
  readonly generation: number;
  readonly #dir: string;

  constructor(runDir: string, generation: number) {
    this.generation = generation;
    this.#dir = join(runDir, "dns", String(generation));
  }

  /** Newest first. */
  static list(runDir: string): readonly SocketRecords[] {
    const numbers = namesIn(join(runDir, "dns")).map(Number).filter(Number.isInteger);
    return numbers.sort((a, b) => b - a).map((generation) => new SocketRecords(runDir, generation));
  }

  get logPath(): string {
    return join(this.#dir, "log");
  }

  /** The process that has the sockets, or 0. */
  holderPid(): number {
    return Number(this.#read("pid") ?? 0);
  }

  saveHolderPid(pid: number): void {
    this.#write("pid", String(pid));
  }

  /** The cluster node that the names are resolved for, or undefined outside a cluster. */
  nodeId(): string | undefined {
    return this.#read("node");
  }

  saveNodeId(id: string): void {
    this.#write("node", id);
  }

  all(): readonly SocketRecord[] {
    return namesIn(this.#dir).flatMap((name) => (name.endsWith(".json") ? (this.get(name.slice(0, -5)) ?? []) : []));
  }

  has(containerId: string): boolean {
    return existsSync(join(this.#dir, `${containerId}.json`));
  }

  get(containerId: string): SocketRecord | undefined {
    // Only a power failure damages a record, and that closed its sockets too.
    return readJsonFileBlocking(join(this.#dir, `${containerId}.json`));
  }

  save(record: SocketRecord): void {
    this.#write(`${record.containerId}.json`, JSON.stringify(record));
  }

  remove(containerId: string): void {
    rmSync(join(this.#dir, `${containerId}.json`), { force: true });
  }

  removeIfAbandoned(): void {
    if (hasProcessExited(this.holderPid())) rmSync(this.#dir, { recursive: true, force: true });
  }

  #read(name: string): string | undefined {
    try {
      return readFileSync(join(this.#dir, name), "utf8");
    } catch (error) {
      if (hasErrno(error, "ENOENT")) return undefined;
      throw error;
    }
  }

  #write(name: string, text: string): void {
    mkdirSync(this.#dir, { recursive: true, mode: 0o700 });
    writeAtomicBlocking(join(this.#dir, name), text);
  }
}

function namesIn(dir: string): readonly string[] {
  return existsSync(dir) ? readdirSync(dir) : [];
}
