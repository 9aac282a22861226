// Validates the log settings of a service, and the cluster's default for them.

import { errorText } from "../../../proto/base/errors.ts";
import type { LogConfig } from "../../../proto/gen/specs.ts";
import { type LogFields, REDIS_DRIVER, checkLogFields, logFields } from "../../../proto/model/task/log-driver.ts";
import { type Field, fieldError } from "./fields.ts";

const CONFIG_LENGTH_MAX = 16_384;

export function checkLog({ path }: Field<unknown>, fields: LogFields): void {
  if (JSON.stringify(fields.logConfig ?? {}).length > CONFIG_LENGTH_MAX)
    throw fieldError(path, `the log driver and its options exceed ${CONFIG_LENGTH_MAX} characters; shorten them`);
  try {
    checkLogFields(fields);
  } catch (error) {
    throw fieldError(path, errorText(error));
  }
}

export function checkDefaultLog(field: Field<LogConfig | undefined>): void {
  if (field.value === undefined) return;
  // Managers decide from a service's spec whether to read its log from Redis.
  if (field.value.driver === REDIS_DRIVER)
    throw fieldError(field.path, "redis cannot be the default log driver; set it on each service");
  checkLog(field, logFields(field.value));
}
