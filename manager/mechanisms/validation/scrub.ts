// Validates a service's scrub.

import { printDuration } from "../../../proto/base/units.ts";
import type { ScrubSpec } from "../../../proto/gen/specs.ts";
import { TEST_TIMEOUT_MS_MAX } from "../../../proto/model/volume/restore-test.ts";
import { type Field, checkText, fieldError } from "./fields.ts";

const COMMAND_LENGTH_MAX = 16_384;

export function checkScrub({ path, value: { command, timeoutMs } }: Field<ScrubSpec>): void {
  checkText({ path: `${path}.command`, value: command.join(" ") }, COMMAND_LENGTH_MAX);
  if (command[0] === "") throw fieldError(`${path}.command`, "the scrub's command must begin with a program");
  if (timeoutMs < 0 || timeoutMs > TEST_TIMEOUT_MS_MAX)
    throw fieldError(
      `${path}.timeoutMs`,
      `the scrub's timeout must be positive and at most ${printDuration(TEST_TIMEOUT_MS_MAX)}`,
    );
}
