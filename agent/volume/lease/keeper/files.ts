// Stores the keeper's board in a tmpfs, and the standby's marks on disk.

import { readFileSync, rmSync } from "node:fs";
import { mkdir, open, readFile, readdir, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import { diskErrorCode, unlessMissing } from "../../../../proto/base/disk.ts";
import { syncDirectory, writeAtomic, writeAtomicBlocking } from "../../../../proto/base/durable.ts";
import type { Board, GrantedLease, Mark, Marks, Slot, Term } from "./types.ts";

/** A mark is the first byte of its file, so that no power failure can tear it. The lease follows as JSON. */
const MARK_BYTES: Readonly<Record<Mark, string>> = { new: "n", "in-sync": "s", behind: "b", closed: "c", void: "v" };
const MARK_SUFFIX = ".mark";

export function termPath(dir: string, leaseId: string): string {
  return join(dir, `${encodeURIComponent(leaseId)}.term`);
}

export function fileBoard(dir: string): Board {
  return {
    orders: slot(join(dir, "orders")),
    term: (id) => slot<Term>(termPath(dir, id), ({ deadlineMs }) => `${Math.floor(deadlineMs)}\n`),
    ledger: (id) => slot(join(dir, `${encodeURIComponent(id)}.ledger`)),
  };
}

/** The value is the file's last line. */
function slot<T>(path: string, header: (value: T) => string = () => ""): Slot<T> {
  return {
    read: () => {
      try {
        return JSON.parse(readFileSync(path, "utf8").split("\n").at(-1) ?? "") as T;
      } catch (error) {
        if (diskErrorCode(error) === "ENOENT") return undefined;
        throw error;
      }
    },
    write: (value) => writeAtomicBlocking(path, header(value) + JSON.stringify(value)),
    remove: () => rmSync(path, { force: true }),
  };
}

export function fileMarks(dir: string): Marks {
  const pathOf = (leaseId: string): string => join(dir, encodeURIComponent(leaseId) + MARK_SUFFIX);
  const read = async (name: string): Promise<GrantedLease & { readonly found: Mark }> => {
    const text = await readFile(join(dir, name), "utf8");
    const found = (Object.keys(MARK_BYTES) as Mark[]).find((mark) => MARK_BYTES[mark] === text[0]) ?? "void";
    return { ...(JSON.parse(text.slice(1)) as GrantedLease), found };
  };
  return {
    list: async () => {
      const names = (await readdir(dir).catch(unlessMissing)) ?? [];
      return Promise.all(names.filter((name) => name.endsWith(MARK_SUFFIX)).map(read));
    },
    create: async (lease) => {
      await mkdir(dir, { recursive: true, mode: 0o700 });
      await syncDirectory(dirname(dir));
      await writeAtomic(pathOf(lease.id), MARK_BYTES.new + JSON.stringify(lease), { sync: true });
    },
    write: async (leaseId, mark) => {
      await using file = await open(pathOf(leaseId), "r+");
      await file.write(MARK_BYTES[mark], 0);
      await file.datasync();
    },
    // It is not synced, because a mark that comes back says that the lease is closed.
    remove: (leaseId) => rm(pathOf(leaseId), { force: true }),
  };
}
