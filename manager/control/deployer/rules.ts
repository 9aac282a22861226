// The form of the allow-list: one rule for every field of a message. A new field does not compile until it has a rule.

import { toSnakeCase } from "../../../proto/model/service/spec-diff.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import type { Review } from "./review.ts";

export interface Scope {
  readonly review: Review;
  /** The stack of the object under review. */
  readonly stack: string;
}

export interface ServiceScope extends Scope {
  /** Where references are looked up. For a stack, it includes the objects that the deploy will create. */
  readonly planned: ReadTx;
  readonly spec: NormalizedServiceSpec;
  /** The service's current spec. */
  readonly before: NormalizedServiceSpec | undefined;
}

/** "any" allows every value, and "admin" only the default. */
export type Rule<Value, S> = "any" | "admin" | ((value: Value, scope: S) => void);

export type Rules<T, S = ServiceScope> = { readonly [K in keyof T]-?: Rule<NonNullable<T[K]>, S> };

/** A field without a rule is for admins. */
export function applyRules<T extends object, S extends Scope>(rules: Rules<T, S>, message: T, scope: S): void {
  const known = rules as Readonly<Record<string, Rule<unknown, S>>>;
  for (const [key, value] of Object.entries(message)) {
    const rule = (Object.hasOwn(known, key) ? known[key] : undefined) ?? "admin";
    if (value === undefined || rule === "any") continue;
    if (rule !== "admin") rule(value, scope);
    else if (!isDefault(value)) scope.review.adminOnly(`the setting ${toSnakeCase(key)}`);
  }
}

/** The rule for a nested message. */
export function fields<T extends object, S extends Scope = ServiceScope>(
  rules: Rules<T, S>,
): (message: T, scope: S) => void {
  return (message, scope) => applyRules(rules, message, scope);
}

/** The rule for a list. */
export function each<T, S = ServiceScope>(rule: (item: T, scope: S) => void): (items: readonly T[], scope: S) => void {
  return (items, scope) => {
    for (const item of items) rule(item, scope);
  };
}

function isDefault(value: unknown): boolean {
  if (typeof value === "object" && value !== null) return Object.keys(value).length === 0;
  return value === "" || value === 0 || value === false;
}
