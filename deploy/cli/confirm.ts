// Prompts for confirmation before a permanent removal.

import { createInterface } from "node:readline/promises";
import type { Context } from "./context.ts";

/** Returns whether the user confirmed the warning. End of input counts as no. */
export async function confirmed({ signal, stderr, stdin }: Context, warning: string): Promise<boolean> {
  const asking = createInterface({ input: stdin, output: stderr });
  try {
    // `question` never resolves if the input ends.
    const ended = new Promise<string>((resolve) => asking.once("close", () => resolve("")));
    const question = asking.question(`${warning}\nAre you sure you want to continue? [y/N] `, { signal });
    const answer = await Promise.race([question, ended]);
    return answer.trim().toLowerCase() === "y";
  } finally {
    asking.close();
  }
}
