// Reads the host's processes from /proc.

import { readFileSync, readdirSync } from "node:fs";

/** False for zombies too. */
export function isAlive(pid: number): boolean {
  return /^State:\s+[^ZX\s]/m.test(readIfThere(`/proc/${pid}/status`));
}

/** Processes whose command line or cgroup contains all the texts. */
export function processesNaming(...texts: readonly string[]): readonly string[] {
  return readdirSync("/proc")
    .filter((pid) => /^\d+$/.test(pid) && Number(pid) !== process.pid && isAlive(Number(pid)))
    .map((pid) => ({ pid, text: readIfThere(`/proc/${pid}/cmdline`) + readIfThere(`/proc/${pid}/cgroup`) }))
    .filter(({ text }) => texts.every((each) => text.includes(each)))
    .map(({ pid, text }) => `process ${pid} ${text.replaceAll("\0", " ")}`);
}

/** A daemon's DNS stand-ins ("node"), or the shells that wait to become one ("sh"). */
export function dnsStandIns(runDir: string, program: "node" | "sh"): readonly number[] {
  const matches = (words: readonly string[]): boolean =>
    words[0].endsWith(program) && words.includes(runDir) && words.some((each) => each.includes("dns-stand-in"));
  return readdirSync("/proc")
    .filter((pid) => /^\d+$/.test(pid) && matches(readIfThere(`/proc/${pid}/cmdline`).split("\0")))
    .map(Number);
}

/** Returns an empty string if the process has exited. */
export function readIfThere(path: string): string {
  try {
    return readFileSync(path, "utf8");
  } catch (error) {
    if (["ENOENT", "ESRCH", "EINVAL"].includes((error as NodeJS.ErrnoException).code ?? "")) return "";
    throw error;
  }
}
