// One process's view of the machine's in-memory disk, with latency on every call and injectable failures. Calls pending
// in a killed process never return, and may or may not have taken effect.

import type { Disk, DiskFile, OpenMode } from "../../proto/base/disk.ts";
import type { Random } from "../../proto/base/random.ts";
import type { Loss, SimDisk } from "../support/sim-disk.ts";
import type { SimProcess } from "./process.ts";
import type { Scheduler } from "./scheduler.ts";

/** Calls that modify the disk. */
export type SlowCall = "sync" | "write" | "rename" | "syncDir";

/** The condition of a machine's disk, apart from its contents. Faults change it, and it outlives processes. */
export interface DiskState {
  /** The approximate duration of one sync. */
  syncMs: number;
  /** No file can grow. */
  isFull: boolean;
  /** The next `left` calls of this kind fail with EIO. */
  failing: { readonly call: SlowCall; left: number } | undefined;
  /** The machine crashes with this loss during the next call of this kind. */
  trap: { readonly call: SlowCall; readonly loss: Loss } | undefined;
}

export interface SlowDiskOptions {
  readonly disk: SimDisk;
  readonly state: DiskState;
  readonly process: SimProcess;
  readonly scheduler: Scheduler;
  readonly random: Random;
  readonly onTrap: (loss: Loss) => void;
}

type CallName = keyof Disk | keyof DiskFile;

export class SlowDisk implements Disk {
  readonly #options: SlowDiskOptions;

  constructor(options: SlowDiskOptions) {
    this.#options = options;
  }

  makeDir(path: string): Promise<void> {
    return this.#call("makeDir", () => this.#options.disk.makeDir(path));
  }

  list(path: string): Promise<readonly string[]> {
    return this.#call("list", () => this.#options.disk.list(path));
  }

  async open(path: string, mode: OpenMode): Promise<DiskFile> {
    const file = await this.#call("open", () => this.#options.disk.open(path, mode));
    const slow: DiskFile = {
      size: () => this.#call("size", () => file.size()),
      read: (range) => this.#call("read", () => file.read(range)),
      write: (bytes, offset) => this.#call("write", () => this.#write(file, { bytes, offset })),
      writeDurably: async (bytes, offset) => {
        await slow.write(bytes, offset);
        await slow.sync();
      },
      sync: () => this.#call("sync", () => file.sync()),
      close: () => this.#call("close", () => file.close()),
    };
    return slow;
  }

  rename(move: { readonly from: string; readonly to: string }): Promise<void> {
    return this.#call("rename", () => this.#options.disk.rename(move));
  }

  remove(path: string): Promise<void> {
    return this.#call("remove", () => this.#options.disk.remove(path));
  }

  syncDir(path: string): Promise<void> {
    return this.#call("syncDir", () => this.#options.disk.syncDir(path));
  }

  /** The disk fills up without warning. */
  freeBytes(): Promise<number> {
    return this.#call("freeBytes", () => this.#options.disk.freeBytes());
  }

  async #write(file: DiskFile, write: { readonly bytes: Uint8Array; readonly offset: number }): Promise<void> {
    if (this.#options.state.isFull && write.offset + write.bytes.length > (await file.size()))
      throw Object.assign(new Error("ENOSPC: the simulated disk is full"), { code: "ENOSPC" });
    await file.write(write.bytes, write.offset);
  }

  async #call<T>(name: CallName, action: () => Promise<T>): Promise<T> {
    const { random, disk, state } = this.#options;
    // The call may take effect long before it returns, or only as it returns.
    const isEarly = random.float() < 0.5;
    const settle = async (): Promise<() => T> => {
      const { failing } = state;
      if (failing?.call === name && failing.left > 0) {
        failing.left -= 1;
        if (failing.left === 0) state.failing = undefined;
        disk.arm({ call: 1, kind: "EIO", only: name });
      }
      try {
        const value = await action();
        return () => value;
      } catch (error) {
        return () => {
          throw error;
        };
      }
    };
    if (!this.#options.process.isAlive) return never();
    if (!isEarly) {
      await this.#pass(name);
      return (await settle())();
    }
    const outcome = await settle();
    await this.#pass(name);
    return outcome();
  }

  /** Settles after the call's latency, or never if the process is killed first. */
  #pass(name: CallName): Promise<void> {
    const { random, scheduler, state, process, onTrap } = this.#options;
    const { trap } = state;
    if (trap?.call === name) {
      state.trap = undefined;
      scheduler.after(0, () => process.run(() => onTrap(trap.loss)));
      return new Promise(() => undefined);
    }
    const isSlow = name === "sync" || name === "syncDir";
    // Nearly all other calls are served from memory.
    if (!isSlow && random.float() < 0.9 && process.isAlive && !process.isPaused) return Promise.resolve();
    const ms = isSlow ? state.syncMs * (0.2 + random.float() * 1.8) : random.float();
    return new Promise((resolve) => {
      scheduler.after(ms, () => process.run(resolve));
    });
  }
}

function never<T>(): Promise<T> {
  return new Promise(() => undefined);
}
