// Prints what a prune has removed, as Docker does.

import type { Pruned } from "../client/operations/system/prune.ts";
import { type Context, inform, print } from "./context.ts";

const NOUNS: Readonly<Record<Pruned["what"], string>> = {
  containers: "Containers",
  networks: "Networks",
  volumes: "Volumes",
  images: "Images",
  cache: "build cache objects",
};

export function printPruned(context: Context, { kept = [], lines, what }: Omit<Pruned, "bytes">): void {
  if (lines.length > 0) print(context, `Deleted ${NOUNS[what]}:\n${lines.join("\n")}\n\n`);
  for (const message of kept) inform(context, message);
}
