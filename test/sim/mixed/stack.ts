// The stack that all features of the mixed workload act on.

import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { local, specOf } from "../../support/volume-cluster.ts";

export const STACK = "app";
/** Has no volume. */
export const WEB = "app_web";
/** Has one task and one volume. */
export const DB = "app_db";

export function stackServices(): readonly NormalizedServiceSpec[] {
  return [specOf(WEB, [], { replicas: 2 }), specOf(DB, [local("app_data")])];
}
