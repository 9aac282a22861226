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
export async function confirmed(context: Context, warning: string): Promise<boolean> {
  return (await answerTo(context, `${warning}\nAre you sure you want to continue? [y/N] `)).toLowerCase() === "y";
}

/** Returns the line that the user types, or "" for end of input and an endless line. */
export async function answerTo({ signal, stderr, stdin }: Context, prompt: string): Promise<string> {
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
    return (await Promise.race([asking.question(prompt, { signal }), ended])).trim();
  } finally {
    stdin.off("data", count);
    asking.close();
  }
}
