// Reads the memory usage of processes from the kernel.

import { readFileSync, readdirSync, writeFileSync } from "node:fs";

export interface Memory {
  /** Resident set size in MB, with shared pages counted in full. */
  readonly residentMb: number;
  /** Proportional set size in MB, with shared pages divided among their users. */
  readonly shareMb: number;
  /** The part of the resident set that no file backs, in MB. */
  readonly anonymousMb: number;
}

const KIB_PER_MB = 1_000_000 / 1024;

export function memoryOf(pid: number): Memory {
  const text = readFileSync(`/proc/${pid}/smaps_rollup`, "utf8");
  const field = (name: string): number => {
    const kib = new RegExp(`^${name}: +(\\d+) kB$`, "m").exec(text)?.[1];
    if (kib === undefined) throw new Error(`/proc/${pid}/smaps_rollup has no ${name}`);
    return Number(kib) / KIB_PER_MB;
  };
  return { residentMb: field("Rss"), shareMb: field("Pss"), anonymousMb: field("Anonymous") };
}

/** Starts tracking a process. The returned function gives its peak resident memory since then, in MB. */
export function memoryPeakOf(pid: number): () => number {
  // Writing 5 resets the kernel's peak to the current usage.
  writeFileSync(`/proc/${pid}/clear_refs`, "5");
  return () => {
    const kib = /^VmHWM:\s+(\d+) kB$/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    if (kib === undefined) throw new Error(`/proc/${pid}/status has no VmHWM`);
    return Number(kib) / KIB_PER_MB;
  };
}

/** The PIDs of processes whose command line contains all the words. */
export function pidsOf(...words: readonly string[]): readonly number[] {
  return readdirSync("/proc")
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .filter((pid) => words.every((word) => commandLine(pid).includes(word)))
    .map(Number);
}

function commandLine(pid: string): string {
  try {
    return readFileSync(`/proc/${pid}/cmdline`, "utf8");
  } catch (error) {
    // The process ended between listing and reading.
    if (["ENOENT", "ESRCH"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
    throw error;
  }
}
