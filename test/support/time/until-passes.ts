// Polls an assertion.

import { errorText } from "../../../proto/base/errors.ts";
import { eventually } from "../../cluster/support/timeouts.ts";

/** Resolves once `check` throws nothing. Fails with its last error on timeout. */
export async function untilPasses(check: () => void | Promise<void>): Promise<void> {
  let failure: unknown;
  const passes = async (): Promise<true | undefined> => {
    try {
      await check();
      return true;
    } catch (error) {
      failure = error;
      return undefined;
    }
  };
  await eventually(passes, () => errorText(failure));
}
