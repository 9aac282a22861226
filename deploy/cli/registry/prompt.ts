// Prompts for a line on the terminal, optionally without echo.

import { SwarmError, invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";

const LENGTH_MAX = 65_536;
const INTERRUPT = "\u0003";
/** Characters that end the line or the input. */
const ENDS: ReadonlySet<string> = new Set(["\n", "\r", "\u0004", INTERRUPT]);
const ERASE: ReadonlySet<string> = new Set(["\b", "\u007f"]);

/** Returns the text up to the end of the line or input. Rejects with Cancelled if interrupted. */
export function promptLine(
  context: Context,
  question: string,
  { isHidden }: { readonly isHidden: boolean },
): Promise<string> {
  const { signal, stdin, stdout } = context;
  // Echo is disabled before the prompt appears, because a script may answer immediately.
  if (isHidden) stdin.setRawMode?.(true);
  stdout.write(question);
  return new Promise<string>((resolve, reject) => {
    let typed = "";
    const decoder = new TextDecoder();
    const settle = (end: () => void): void => {
      stdin.removeListener("data", onData);
      stdin.removeListener("end", onEnd);
      signal.removeEventListener("abort", onAbort);
      stdin.pause();
      if (isHidden) {
        stdin.setRawMode?.(false);
        stdout.write("\n");
      }
      end();
    };
    const onEnd = (): void => settle(() => resolve(typed));
    const onAbort = (): void => settle(() => reject(signal.reason as Error));
    // Hidden input arrives raw, without the terminal's line editing.
    const onData = (data: Buffer | string): void => {
      const letters = Array.from(typeof data === "string" ? data : decoder.decode(data, { stream: true }));
      const end = letters.findIndex((letter) => ENDS.has(letter));
      for (const letter of end < 0 ? letters : letters.slice(0, end))
        typed = ERASE.has(letter) ? Array.from(typed).slice(0, -1).join("") : typed + letter;
      if (typed.length > LENGTH_MAX) {
        settle(() => reject(invalid(`more than ${LENGTH_MAX} characters were typed`)));
      } else if (letters[end] === INTERRUPT) {
        settle(() => reject(new SwarmError("Cancelled", "interrupted")));
      } else if (end >= 0) {
        settle(() => resolve(typed));
        const rest = letters.slice(end + 1).join("");
        if (rest !== "") stdin.unshift(Buffer.from(rest));
      }
    };
    stdin.on("data", onData);
    stdin.on("end", onEnd);
    signal.addEventListener("abort", onAbort, { once: true });
    if (signal.aborted) onAbort();
    else stdin.resume();
  });
}
