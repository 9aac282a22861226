// Reads the I/O counters of a confined program, for programs that report no progress themselves.

import { readFileSync } from "node:fs";

/** Bytes passed to system calls, for files, pipes and sockets alike. */
export interface ProcessIo {
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** The program is the first child of the namespace's init, which is the only child of the helper. */
export function programIo(helperPid: number | undefined): ProcessIo | undefined {
  try {
    const text = readFileSync(`/proc/${firstChild(firstChild(String(helperPid)))}/io`, "utf8");
    const field = (name: string): number => Number(new RegExp(`^${name}: (\\d+)`, "m").exec(text)?.[1] ?? 0);
    return { readBytes: field("rchar"), writtenBytes: field("wchar") };
  } catch {
    // It has not started or has exited, or the kernel lacks these files.
    return undefined;
  }
}

function firstChild(pid: string): string {
  return readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").split(" ")[0] ?? "";
}
