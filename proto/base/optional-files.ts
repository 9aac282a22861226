// Reads files and directories that may not exist. Every other error is thrown.

import { readFile, readdir } from "node:fs/promises";
import { unlessMissing } from "./disk.ts";

export function readTextIfExists(path: string): Promise<string | undefined> {
  return readFile(path, "utf8").catch(unlessMissing);
}

export async function namesIn(dir: string): Promise<string[]> {
  return (await readdir(dir).catch(unlessMissing)) ?? [];
}
