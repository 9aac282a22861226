// Validates a health check. A test without a command is valid, and disables the check.

import type { HealthConfig } from "../../../proto/gen/specs.ts";
import { checkArguments } from "./arguments.ts";
import type { Field } from "./fields.ts";

export function checkHealth({ path, value }: Field<HealthConfig>): void {
  checkArguments({ path: `${path}.test`, value: value.test });
}
