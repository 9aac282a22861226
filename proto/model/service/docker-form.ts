// A service's Docker form records how a client of Docker's API wrote the spec. Only that API interprets it.

import { equalValues } from "../../base/equal.ts";
import type { ServiceSpec } from "../../gen/specs.ts";

/** Whether the specs are equal apart from their Docker forms. */
export function hasSameSettings(a: ServiceSpec, b: ServiceSpec): boolean {
  return equalValues({ ...a, dockerForm: undefined }, { ...b, dockerForm: undefined });
}
