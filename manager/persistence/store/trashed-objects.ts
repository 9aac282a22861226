// Decodes the copies of objects that the trash holds.

import { defined } from "../../../proto/base/assert.ts";
import { deepFreeze } from "../../../proto/base/freeze.ts";
import { StoreChange } from "../../../proto/gen/control.ts";
import type { TrashedObject } from "../../../proto/gen/trashed-stacks.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { type KindAndObject, normalizeObject } from "./events.ts";

const decoded = new WeakMap<TrashedObject, KindAndObject>();

/** Returns the object without its payload. */
export function originalOf(copy: TrashedObject): KindAndObject {
  return decoded.getOrInsertComputed(copy, ({ data }) =>
    deepFreeze(normalizeObject(defined(StoreChange.decode(data).object, "the object of a copy"))),
  );
}

/** The specs that a restore, or a rollback after it, may give to services. */
export function trashedSpecs(copies: readonly TrashedObject[]): readonly NormalizedServiceSpec[] {
  return copies
    .filter(({ kind }) => kind === "service" || kind === "revision")
    .map(originalOf)
    .flatMap(({ kind, object }) => (kind === "service" || kind === "revision" ? object.spec : []));
}
