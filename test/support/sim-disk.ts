// An in-memory disk that can crash at any call. Unsynced data may be partly lost, torn at a sector boundary or have a
// bit flipped. Calls can also fail with EIO or ENOSPC. After a failed sync, pages stay readable but never become
// durable.

import type { Disk, DiskFile, OpenMode } from "../../proto/base/disk.ts";
import type { Random } from "../../proto/base/random.ts";

/** Smaller than a real one, so that small records are torn too. */
const SECTOR_BYTES = 64;

/** How a crash affects unsynced data. "keep" models a killed process, where nothing is lost. */
export const LOSSES = ["keep", "lose", "prefix", "torn", "flip"] as const;
export type Loss = (typeof LOSSES)[number];

export interface Fault {
  /** The 1-based number of the call to fail. The fault occurs before the call takes effect. */
  readonly call: number;
  readonly kind: "crash" | "EIO" | "ENOSPC";
  /** If set, the fault waits for the first call of this method from `call` on. */
  readonly only?: keyof Disk | keyof DiskFile;
  /** Keeps failing instead of failing once. */
  readonly forever?: boolean;
}

interface Inode {
  /** The content that survives a crash. */
  durable: Buffer;
  /** The content that reads return. */
  cached: Buffer;
  /** Writes since the last sync, in order. */
  dirty: { readonly offset: number; readonly bytes: Buffer }[];
}

type NameChange =
  | { readonly kind: "set"; readonly path: string; readonly inode: Inode }
  | { readonly kind: "delete"; readonly path: string };

export class SimDisk implements Disk {
  #names = new Map<string, Inode>();
  #durableNames = new Map<string, Inode>();
  /** Not yet synced, in order. */
  #nameChanges: NameChange[] = [];
  #folders = new Set<string>();
  #fault: Fault | undefined;
  #calls = 0;
  #crashed = false;
  /** The names of the calls so far, so that a test can target one. */
  readonly history: string[] = [];
  /** Affects only `freeBytes`. Writes never fail because of it. */
  sizeBytes: number = Number.MAX_SAFE_INTEGER;

  /** Calls so far. */
  get calls(): number {
    return this.#calls;
  }

  get crashed(): boolean {
    return this.#crashed;
  }

  /** Direct access to the files as reads see them, for tests that inspect or corrupt them. Changes are durable. */
  get paths(): readonly string[] {
    return [...this.#names.keys()].sort();
  }

  peek(path: string): Buffer {
    return Buffer.from(this.#inode(path).cached);
  }

  poke(path: string, bytes: Uint8Array): void {
    const inode = this.#inode(path);
    inode.durable = Buffer.from(bytes);
    inode.cached = Buffer.from(bytes);
    inode.dirty = [];
  }

  /** Resets the call counter and schedules a fault. */
  arm(fault: Fault | undefined): void {
    this.#fault = fault;
    this.#calls = 0;
    this.history.length = 0;
  }

  /** Crashes the host if it is still up, then restarts it with the data that survives `loss`. */
  restart(loss: Loss, random: Random): void {
    this.#crashed = false;
    this.#fault = undefined;
    if (loss === "keep") return;
    const kept = loss === "lose" ? 0 : random.int(0, this.#nameChanges.length + 1);
    for (const change of this.#nameChanges.slice(0, kept)) apply(this.#durableNames, change);
    this.#nameChanges = [];
    this.#names = new Map(this.#durableNames);
    for (const inode of new Set(this.#names.values())) {
      for (const write of survivors(inode, loss, random)) inode.durable = overwrite(inode.durable, write);
      inode.cached = Buffer.from(inode.durable);
      inode.dirty = [];
    }
  }

  async makeDir(path: string): Promise<void> {
    await this.#call("makeDir");
    this.#folders.add(path);
  }

  async list(path: string): Promise<readonly string[]> {
    await this.#call("list");
    return this.paths
      .filter((each) => each.startsWith(`${path}/`) && !each.slice(path.length + 1).includes("/"))
      .map((each) => each.slice(path.length + 1));
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    await this.#call("open");
    if (mode === "create") {
      if (this.#names.has(path)) throw failure("EEXIST", path);
      const inode: Inode = { durable: Buffer.alloc(0), cached: Buffer.alloc(0), dirty: [] };
      this.#change({ kind: "set", path, inode });
    }
    return this.#file(this.#inode(path));
  }

  async rename({ from, to }: { readonly from: string; readonly to: string }): Promise<void> {
    await this.#call("rename");
    const inode = this.#inode(from);
    this.#change({ kind: "set", path: to, inode });
    this.#change({ kind: "delete", path: from });
  }

  async remove(path: string): Promise<void> {
    await this.#call("remove");
    if (this.#names.has(path)) this.#change({ kind: "delete", path });
  }

  async freeBytes(): Promise<number> {
    await this.#call("freeBytes");
    return [...this.#names.values()].reduce((left, { cached }) => left - cached.length, this.sizeBytes);
  }

  async syncDir(path: string): Promise<void> {
    await this.#call("syncDir");
    const inside = (change: NameChange): boolean => change.path.startsWith(`${path}/`);
    for (const change of this.#nameChanges.filter(inside)) apply(this.#durableNames, change);
    this.#nameChanges = this.#nameChanges.filter((change) => !inside(change));
  }

  #file(inode: Inode): DiskFile {
    const file: DiskFile = {
      size: async () => {
        await this.#call("size");
        return inode.cached.length;
      },
      read: async ({ offset, length }) => {
        await this.#call("read");
        return Buffer.from(inode.cached.subarray(offset, offset + length));
      },
      write: async (bytes, offset) => {
        await this.#call("write");
        const write = { offset, bytes: Buffer.from(bytes) };
        inode.dirty.push(write);
        inode.cached = overwrite(inode.cached, write);
      },
      writeDurably: async (bytes, offset) => {
        await file.write(bytes, offset);
        await file.sync();
      },
      sync: async () => {
        try {
          await this.#call("sync");
        } catch (error) {
          // The kernel marks the pages clean, so reads return the new data but it never reaches the disk.
          if (!this.#crashed) inode.dirty = [];
          throw error;
        }
        for (const write of inode.dirty) inode.durable = overwrite(inode.durable, write);
        inode.dirty = [];
      },
      close: () => this.#call("close"),
    };
    return file;
  }

  #change(change: NameChange): void {
    apply(this.#names, change);
    this.#nameChanges.push(change);
  }

  #inode(path: string): Inode {
    const inode = this.#names.get(path);
    if (inode === undefined) throw failure("ENOENT", path);
    return inode;
  }

  async #call(name: keyof Disk | keyof DiskFile): Promise<void> {
    // Every call is asynchronous, as on a real disk.
    await Promise.resolve();
    if (this.#crashed) throw failure("ECRASH", "the machine is down");
    this.#calls += 1;
    this.history.push(name);
    const fault = this.#fault;
    if (fault === undefined || this.#calls < fault.call || (fault.only !== undefined && fault.only !== name)) return;
    if (fault.forever !== true) this.#fault = undefined;
    if (fault.kind === "crash") this.#crashed = true;
    throw failure(fault.kind === "crash" ? "ECRASH" : fault.kind, name);
  }
}

function apply(names: Map<string, Inode>, change: NameChange): void {
  if (change.kind === "set") names.set(change.path, change.inode);
  else names.delete(change.path);
}

/** Returns the unsynced writes that reach the disk anyway. */
function survivors(inode: Inode, loss: Loss, random: Random): readonly { offset: number; bytes: Buffer }[] {
  switch (loss) {
    case "keep":
      return inode.dirty;
    case "lose":
      return [];
    case "prefix":
      return inode.dirty.slice(0, random.int(0, inode.dirty.length + 1));
    case "torn":
      return inode.dirty.flatMap((write) => sectors(write)).filter(() => random.float() < 0.5);
    case "flip":
      return inode.dirty.map((write) => flipped(inode.durable, write, random));
  }
}

function sectors(write: { readonly offset: number; readonly bytes: Buffer }): { offset: number; bytes: Buffer }[] {
  const parts: { offset: number; bytes: Buffer }[] = [];
  for (let at = 0; at < write.bytes.length;) {
    const next = Math.min(write.bytes.length, at + SECTOR_BYTES - ((write.offset + at) % SECTOR_BYTES));
    parts.push({ offset: write.offset + at, bytes: write.bytes.subarray(at, next) });
    at = next;
  }
  return parts;
}

/** Flips one bit among the bytes that differ from the durable content. */
function flipped(
  durable: Buffer,
  write: { readonly offset: number; readonly bytes: Buffer },
  random: Random,
): { offset: number; bytes: Buffer } {
  const bytes = Buffer.from(write.bytes);
  const changed = [...bytes.keys()].filter((at) => bytes[at] !== (durable[write.offset + at] ?? 0));
  const at = changed[random.int(0, Math.max(1, changed.length))];
  if (at !== undefined) bytes.writeUInt8(bytes.readUInt8(at) ^ (1 << random.int(0, 8)), at);
  return { offset: write.offset, bytes };
}

/** Writes in place unless the file grows. */
function overwrite(content: Buffer, write: { readonly offset: number; readonly bytes: Buffer }): Buffer {
  const end = write.offset + write.bytes.length;
  const next = end <= content.length ? content : Buffer.concat([content], end);
  write.bytes.copy(next, write.offset);
  return next;
}

function failure(code: string, detail: string): Error {
  return Object.assign(new Error(`${code}: ${detail}`), { code });
}
