// Validates a service's update and rollback configs.

import { type UpdateConfig, UpdateConfig_FailureAction, UpdateConfig_Order } from "../../../proto/gen/specs.ts";
import { type Field, checkEnum, invalidField } from "./fields.ts";

/** Throws InvalidArgument for the first invalid field. */
export function checkUpdateConfig({ path, value }: Field<UpdateConfig>): void {
  checkEnum({ path: `${path}.failure_action`, value: value.failureAction }, UpdateConfig_FailureAction);
  checkEnum({ path: `${path}.order`, value: value.order ?? UpdateConfig_Order.STOP_FIRST }, UpdateConfig_Order);
  const { maxFailureRatio } = value;
  if (!(maxFailureRatio >= 0 && maxFailureRatio <= 1))
    throw invalidField(
      { path: `${path}.max_failure_ratio`, value: maxFailureRatio },
      "it must be a number from 0 to 1",
    );
}
