// The names that a deployer may give to new objects, volumes and DNS aliases. Ownership comes from labels alone. This
// rule only keeps a stack from taking a name that another stack needs.

import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isWithin, templateFieldsOf } from "../../../proto/model/task/template.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { ReadTx } from "../../store/tx.ts";

export class StackNames {
  readonly #view: ReadTx;
  readonly #user: NormalizedUser;
  #others: readonly string[] | undefined;

  constructor(view: ReadTx, user: NormalizedUser) {
    this.#view = view;
    this.#user = user;
  }

  /** Returns why the stack may not use the name, or undefined. "a_b_c" is for stack a_b, if that exists, and not a. */
  problem({ name, stack }: { readonly name: string; readonly stack: string }): string | undefined {
    if (!name.startsWith(`${stack}_`)) return `must begin with "${stack}_"`;
    // DNS and the names of secrets ignore case.
    const folded = name.toLowerCase();
    // A template can continue in any way.
    const [fixed = ""] = folded.split("{{");
    const canBeginWith = (prefix: string): boolean =>
      fixed.startsWith(prefix) || (fixed !== folded && prefix.startsWith(fixed));
    const other = this.#otherStacks().find(
      (each) => each.length > stack.length && canBeginWith(`${each.toLowerCase()}_`),
    );
    return other === undefined ? undefined : `is reserved for stack ${other}`;
  }

  /** The stacks that exist or are assigned to a user, except this user's. */
  #otherStacks(): readonly string[] {
    if (this.#others !== undefined) return this.#others;
    const { configs, networks, secrets, services, users } = this.#view;
    const objects = [...services.all(), ...networks.all(), ...secrets.all(), ...configs.all()];
    const stacks = new Set([
      ...objects.flatMap(({ spec }) => spec.labels[STACK_LABEL] ?? []),
      ...users.all().flatMap(({ spec }) => spec.stacks),
    ]);
    this.#others = [...stacks].filter((stack) => !this.#user.spec.stacks.includes(stack));
    return this.#others;
  }
}

/** Expands a leading service or task name as far as needed to see the text's prefix. */
export function withServiceName({ text, service }: { readonly text: string; readonly service: string }): string {
  return text.replace(/^\{\{\s*\.(?:Service|Task)\.Name\s*\}\}/, () => service);
}

/** A deployer chooses the labels, so such a template can expand to anything. */
export function readsLabels(text: string): boolean {
  return templateFieldsOf(text).some((field) => isWithin(field, "Service.Labels") || isWithin("Service.Labels", field));
}
