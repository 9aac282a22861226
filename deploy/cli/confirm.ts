// Prompts for confirmation before a permanent removal.

import { createInterface } from "node:readline/promises";
import { preconditionError } from "../../proto/base/errors.ts";
import { sanitizeText } from "../../proto/base/sanitize.ts";
import { type Context, inform } from "./context.ts";

/** Readline would store a line of any length. */
const INPUT_BYTES_MAX = 1_048_576;

/** The option `confirm` of an operation, for a command with the flag --yes. */
export function confirmUnless(context: Context, yes: boolean | undefined): (question: string) => Promise<void> {
  return async (question) => {
    if (yes === true) inform(context, question);
    else if (context.stdin.isTTY !== true)
      throw preconditionError(
        `${question}\nNothing was changed, because there is no terminal to confirm this: add --yes`,
      );
    else if (!(await confirmed(context, sanitizeText(question)))) throw preconditionError("Nothing was changed");
  };
}

/** Returns whether the user confirmed the warning. End of input and an endless line count as no. */
export async function confirmed({ signal, stderr, stdin }: Context, warning: string): Promise<boolean> {
  const asking = createInterface({ input: stdin, output: stderr });
  let bytes = 0;
  const count = (piece: Buffer | string): void => {
    bytes += piece.length;
    if (bytes > INPUT_BYTES_MAX) asking.close();
  };
  stdin.on("data", count);
  try {
    // `question` never resolves if the input ends.
    const ended = new Promise<string>((resolve) => asking.once("close", () => resolve("")));
    const question = asking.question(`${warning}\nAre you sure you want to continue? [y/N] `, { signal });
    const answer = await Promise.race([question, ended]);
    return answer.trim().toLowerCase() === "y";
  } finally {
    stdin.off("data", count);
    asking.close();
  }
}
