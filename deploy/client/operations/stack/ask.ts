// Asks the caller of a deploy about something that may be a mistake.

import { preconditionError } from "../../../../proto/base/errors.ts";

export interface Asker {
  readonly confirm?: ((question: string) => Promise<void>) | undefined;
}

/** Throws unless the caller agrees. */
export async function ask({ confirm }: Asker, question: string): Promise<void> {
  if (confirm === undefined) throw preconditionError(`${question}\nNothing was changed: this needs the option confirm`);
  await confirm(question);
}
