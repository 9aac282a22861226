// Prints a credential as a context file.

import { errorText, invalid, unavailable } from "../../../proto/base/errors.ts";
import { printUtc } from "../../../proto/base/timestamp.ts";
import { NS_PER_MS, durationNs } from "../../../proto/base/units.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { type Context, inform, warn } from "../context.ts";
import { type Credential, rotateHint } from "../../client/operations/user/credential.ts";

/** Parses a positive duration that may include days and weeks. Throws InvalidArgument. */
export function parsePeriod(text: string): number {
  const ms = Math.round((durationNs(text, "compose") ?? 0) / NS_PER_MS);
  if (ms <= 0) throw invalid("expected a positive duration, such as 90d, 12h or 30m");
  return ms;
}

/** Writes only the context file to stdout. */
export async function printCredential(context: Context, ref: string, { file, user }: Credential): Promise<void> {
  const failure = await writeOutput(context, `${JSON.stringify(file, null, 2)}\n`);
  if (failure !== undefined)
    throw unavailable(
      `the credential of user ${ref} was issued but cannot be written (${errorText(failure)}); ${rotateHint(ref)}`,
    );
  const [newest, ...earlier] = user?.credentials ?? [];
  inform(context, `The credential of user ${ref} expires at ${printUtc(newest?.expiresAtMs ?? 0)}.`);
  inform(
    context,
    "The context file holds its only private key. Keep it secret, and add it with `tsswarm context import`.",
  );
  if (earlier.length > 0)
    inform(
      context,
      `Earlier credentials work until ${printUtc(Math.max(...earlier.map((each) => each.expiresAtMs)))}.`,
    );
  if (user?.suspended === true)
    warn(
      context,
      asWarning(
        "user-suspended",
        `WARNING: user ${ref} is suspended until you run \`tsswarm user update --resume ${ref}\`.`,
      ),
    );
}

/** Returns the error if the text cannot be written. */
function writeOutput({ stdout }: Context, text: string): Promise<Error | undefined> {
  // The CLI normally treats a closed pipe as success, but this output cannot be produced again.
  stdout.removeAllListeners("error");
  return new Promise((resolve) => {
    stdout.on("error", resolve).write(text, (error) => resolve(error ?? undefined));
  });
}
